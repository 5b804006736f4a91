/* The losses for classes and for numbers, with a weight for each label. */
#include "losses.h"
#include <math.h>
#include "detection.h"
#include "functions.h"
#include "network.h"
#include "pieces.h"
#include "vectors.h"

/* Return the loss for logits z and the class number y, and write `rate` times its gradient to d. */
static double softmax_cross_entropy(const float *z, float y, long classes, float rate, float *d) {
    vf best = ZERO + z[0], sum = ZERO;
    for (long c = 0; c < classes; c += L) best = pick(lanes(classes - c) & (V(z + c) > best), V(z + c), best);
    best = highest_of(best);
    for (long c = 0; c < classes; c += L) {
        const vf e = kept(lanes(classes - c), exponential(V(z + c) - best));
        put(d + c, e, classes - c);
        sum += e;
    }
    const float total = sum_of(sum)[0];
    const long label = y >= 0 && (double)y < (double)classes ? (long)y : -1;
    const float own = label < 0 ? 0 : d[label];
    for (long c = 0; c < classes; c += L) put(d + c, V(d + c) * (rate / total), classes - c);
    if (label < 0) return NAN;
    d[label] = (own / total - 1) * rate;
    return log(total) - (z[label] - best[0]);
}

/* The same for `count` numbers z and y: the sum of a loss for each. */
static double by_number(int kind, const float *z, const float *y, long count, float rate, float *d) {
    double loss = 0;
    for (long i = 0; i < count; i++) {
        const float error = z[i] - y[i], size = fabsf(error), sign = 2 * y[i] - 1, margin = 1 - sign * z[i];
        const float over = margin > 0 || margin != margin ? margin : 0;
        float slope;
        if (kind == BINARY) {
            slope = sigmoid(ZERO + z[i])[0] - y[i];
            loss += (z[i] > 0 ? z[i] : 0) - (double)z[i] * y[i] + softplus(ZERO - fabsf(z[i]))[0];
        } else if (kind == SQUARED) slope = 2 * error, loss += (double)error * error;
        else if (kind == ABSOLUTE) slope = (error > 0) - (error < 0), loss += size;
        else if (kind == HUBER) {
            slope = error > 1 ? 1 : error < -1 ? -1 : error;
            loss += size > 1 ? size - 0.5 : 0.5 * (double)error * error;
        } else if (kind == HINGE) slope = over > 0 ? -sign : 0, loss += over;
        else slope = -2 * sign * over, loss += (double)over * over;
        d[i] = slope * rate;
    }
    return loss;
}

/* A row has one weight: it is a step with its class, or else an example or a step with all its numbers. */
/* Rows of an example; terms of the mean; the sum of each piece. */
typedef struct { long each, terms; double *losses; } Rows;

static void add_rows(const Pass *pass, Piece piece) {
    const Network *net = pass->net;
    const Node *last = pass->node;
    const Description *about = &net->about;
    const Rows *rows = pass->more;
    const long size = last->size / rows->each, labels = about->label_size / rows->each;
    double loss = 0;
    EACH_ITEM(row, piece) {
        const long given = net->first * rows->each + row;
        const float factor = about->factor_size ? net->factors[given] : 1, own_rate = net->rate * factor / rows->terms;
        const float *z = last->result + row * size, *y = net->labels + given * labels;
        float *d = last->due + row * size;
        if (about->loss == SOFTMAX) loss += factor * softmax_cross_entropy(z, *y, size, own_rate, d);
        else if (about->loss >= CENTRES)
            loss += factor * detection_loss(net, net->local[piece.thread], last->step.out, z, y, own_rate, d);
        else loss += factor * by_number(about->loss, z, y, size, own_rate, d);
    }
    rows->losses[piece.index] = loss;
}

double mean_loss(Network *net, Node *last, int batch) {
    const Description *about = &net->about;
    const long each = about->loss == SOFTMAX ? about->label_size : most(1, about->factor_size);
    const long terms = (net->is_private ? 1 : batch) * (about->loss >= CENTRES ? 1 : about->label_size);
    const long pieces = pieces_for(net, batch * each, 4 * last->size / each);
    double losses[MOST_PIECES], loss = 0;
    split(&(Pass){.net = net, .node = last, .more = &(Rows){each, terms, losses}}, add_rows, batch * each, pieces);
    for (long i = 0; i < pieces; i++) loss += losses[i];
    return loss / terms;
}
