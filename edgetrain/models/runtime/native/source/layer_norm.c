/* Layer normalisation over each pixel's channels (Ba, Kiros, Hinton, 2016). */
#include "channels.h"
#include "functions.h"
#include "network.h"
#include "operators.h"
#include "pieces.h"
#include "room.h"
#include "updates.h"
#include "vectors.h"

typedef struct { float *means, *inverses; Sums gamma_sums, beta_sums; Terms gamma_change, beta_change; } Work;

static Work work_in(const Network *net, const Node *node, Rooms *rooms) {
    const long C = node->step.in.channels, rows = net->about.batch * pixels_of(node->step.in);
    Work w;
    w.means = floats(&rooms->own, rows), w.inverses = floats(&rooms->own, rows);
    w.gamma_sums = sums_in(&rooms->local, C, C), w.beta_sums = sums_in(&rooms->local, C, C);
    w.gamma_change = terms_in(net, &rooms->shared, C, MOST_PIECES),
    w.beta_change = terms_in(net, &rooms->shared, C, MOST_PIECES);
    return w;
}

static void lay(const Network *net, const Node *node, Rooms *rooms) { work_in(net, node, rooms); }

static long pieces_in(const Network *net, const Node *node, long rows) {
    return pieces_for(net, rows, 2l * node->step.in.channels);
}

static void forward_rows(const Pass *pass, Piece piece) {
    const Network *net = pass->net;
    const Node *node = pass->node;
    const Step *s = &node->step;
    const Work w = work_in(net, node, ROOMS(net, node, piece.thread));
    const long C = s->in.channels, rows = piece.first + piece.count;
    const float *gamma = values_of(net, s->weight), *beta = values_of(net, s->bias), share = 1.f / C;
    /* L rows at a time, so that their sums do not wait for each other. */
    for (long first = piece.first; first < rows; first += L) {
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
        put(w.inverses + first, 1.f / root(get(w.inverses + first, end - first) * share + s->epsilon), end - first);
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

static void forward(Network *net, Node *node, int batch) {
    const long rows = batch * pixels_of(node->step.in);
    split(&(Pass){.net = net, .node = node}, forward_rows, rows, pieces_in(net, node, rows));
}

static void backward_rows(const Pass *pass, Piece piece) {
    const Node *node = pass->node;
    const Work w = work_in(pass->net, node, ROOMS(pass->net, node, piece.thread));
    const long C = node->step.in.channels;
    const float *gamma = values_of(pass->net, node->step.weight), share = 1.f / C;
    const Due dx = pass->dx[0];
    clear(w.gamma_sums), clear(w.beta_sums);
    EACH_ITEM(row, piece) {
        const float *x = node->from[0]->result + row * C, *due = node->due + row * C, mean = w.means[row],
                    inverse = w.inverses[row];
        vf level = ZERO, tilt = ZERO;
        for (long c = 0; c < C; c += L) {
            const vf normal = kept(lanes(C - c), (V(x + c) - mean) * inverse), d = get(due + c, C - c);
            const vf g = gamma ? d * get(gamma + c, C - c) : d;
            V(w.gamma_sums.part + c) += d * normal, V(w.beta_sums.part + c) += d;
            level += g, tilt += g * normal;
        }
        level = sum_of(level) * share, tilt = sum_of(tilt) * (share * inverse);
        for (long c = 0; dx.at && c < C; c += L) {
            const vf g = gamma ? V(due + c) * V(gamma + c) : V(due + c);
            give(dx.at + row * C + c, (g - level - tilt * (V(x + c) - mean)) * inverse, C - c, dx.add);
        }
        if ((row + 1) % FOLDED == 0) fold(w.gamma_sums), fold(w.beta_sums);
    }
    fold(w.gamma_sums), fold(w.beta_sums);
    round_totals(w.gamma_sums, term_of(w.gamma_change, piece)),
        round_totals(w.beta_sums, term_of(w.beta_change, piece));
    close_term(w.gamma_change, piece), close_term(w.beta_change, piece);
}

static void backward(Network *net, Node *node, int batch) {
    const Pass pass = {net, node, {claim(node->from[0])}, 0};
    const Work w = work_in(net, node, ROOMS(net, node, 0));
    const long rows = batch * pixels_of(node->step.in), pieces = pieces_in(net, node, rows);
    split(&pass, backward_rows, rows, pieces);
    if (node->step.weight >= 0) commit_terms(&pass, node->step.weight, w.gamma_change, pieces);
    if (node->step.bias >= 0) commit_terms(&pass, node->step.bias, w.beta_change, pieces);
}

const Operator layer_norm_operator = {lay, forward, backward, 1};
