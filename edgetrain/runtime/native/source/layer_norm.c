/* Layer normalisation over each pixel's channels (Ba, Kiros, Hinton, 2016). */
#include "channels.h"
#include "functions.h"
#include "network.h"
#include "operators.h"
#include "room.h"
#include "updates.h"
#include "vectors.h"

typedef struct { float *means, *inverses; Sums gamma_change, beta_change; } Work;

static Work work_in(const Network *net, const Node *node, Room *own) {
    const long C = node->step.in.channels, rows = net->about.batch * pixels_of(node->step.in);
    Work w;
    w.means = floats(own, rows), w.inverses = floats(own, rows);
    w.gamma_change = sums_in(own, C, C), w.beta_change = sums_in(own, C, C);
    return w;
}

static void lay(const Network *net, const Node *node, Rooms *rooms) {
    work_in(net, node, &rooms->own);
}

static void forward(Network *net, Node *node, int batch) {
    const Step *s = &node->step;
    const Work w = work_in(net, node, &(Room){node->own.base, 0});
    const long C = s->in.channels, rows = batch * pixels_of(s->in);
    const float *gamma = values_of(net, s->weight), *beta = values_of(net, s->bias), share = 1.f / C;
    for (long first = 0; first < rows; first += L) { /* L rows at a time, so that their sums do not wait for each other */
        const long end = least(first + L, rows);
        for (long row = first; row < end; row++) {
            vf sum = ZERO;
            for (long c = 0; c < C; c += L) sum += get(node->from[0]->result + row * C + c, C - c);
            w.means[row] = sum_of(sum)[0] * share;
        }
        for (long row = first; row < end; row++) {
            vf sum = ZERO;
            for (long c = 0; c < C; c += L) {
                const vf away = kept(lanes(C - c), V(node->from[0]->result + row * C + c) - w.means[row]);
                sum += away * away;
            }
            w.inverses[row] = sum_of(sum)[0];
        }
        put(w.inverses + first, 1.f / root(V(w.inverses + first) * share + s->epsilon), end - first);
        for (long row = first; row < end; row++) {
            const float *x = node->from[0]->result + row * C, mean = w.means[row], inverse = w.inverses[row];
            float *y = node->result + row * C;
            for (long c = 0; c < C; c += L) {
                vf value = (V(x + c) - mean) * inverse;
                if (gamma) value *= V(gamma + c);
                put(y + c, beta ? value + V(beta + c) : value, C - c);
            }
        }
    }
}

static void backward(Network *net, Node *node, int batch) {
    const Step *s = &node->step;
    const Work w = work_in(net, node, &(Room){node->own.base, 0});
    const long C = s->in.channels, rows = batch * pixels_of(s->in);
    const float *gamma = values_of(net, s->weight), share = 1.f / C;
    const Due dx = claim(node->from[0]);
    clear(w.gamma_change), clear(w.beta_change);
    for (long row = 0; row < rows; row++) {
        const float *x = node->from[0]->result + row * C, *due = node->due + row * C, mean = w.means[row], inverse = w.inverses[row];
        vf level = ZERO, tilt = ZERO;
        for (long c = 0; c < C; c += L) {
            const vf normal = kept(lanes(C - c), (V(x + c) - mean) * inverse), d = get(due + c, C - c);
            const vf g = gamma ? d * get(gamma + c, C - c) : d;
            V(w.gamma_change.part + c) += d * normal, V(w.beta_change.part + c) += d;
            level += g, tilt += g * normal;
        }
        level = sum_of(level) * share, tilt = sum_of(tilt) * (share * inverse);
        for (long c = 0; dx.at && c < C; c += L) {
            const vf g = gamma ? V(due + c) * V(gamma + c) : V(due + c);
            give(dx.at + row * C + c, (g - level - tilt * (V(x + c) - mean)) * inverse, C - c, dx.add);
        }
        if ((row + 1) % FOLDED == 0 || row + 1 == rows) fold(w.gamma_change), fold(w.beta_change);
    }
    if (s->weight >= 0) commit(net, s->weight, 0, C, rounded_totals(w.gamma_change));
    if (s->bias >= 0) commit(net, s->bias, 0, C, rounded_totals(w.beta_change));
}

const Operator layer_norm_operator = {lay, forward, backward, 1};
