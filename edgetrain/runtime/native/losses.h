/* The mean loss of a batch, and `rate` times its gradient. `edgetrain/tasks/compiler/lowering/losses.py` has the same equations for LiteRT. */
#ifndef EDGETRAIN_LOSSES
#define EDGETRAIN_LOSSES

#include <math.h>
#include "vectors.h"

/* The loss for logits z [batch][classes] and class numbers y [batch]. */
static double softmax_cross_entropy(const float *z, const float *y, int batch, int classes, float rate, float *d) {
    double loss = 0;
    for (int b = 0; b < batch; b++, z += classes, d += classes) {
        float most = z[0], total = 0;
        for (int c = 1; c < classes; c++) most = z[c] > most ? z[c] : most;
        for (int c = 0; c < classes; c += L) {
            const vf e = kept(lanes(least(classes - c, L)), exponential(V(z + c) - most));
            for (int i = 0; i < L; i++) total += e[i];
            put(d + c, e, classes - c);
        }
        for (int c = 0; c < classes; c++) {
            const int is_it = (float)c == y[b];
            d[c] = (d[c] / total - is_it) * (rate / batch);
            if (is_it) loss += log(total) - (z[c] - most);
        }
        if (most != most || total != total) loss = NAN;
    }
    return loss / batch;
}

/* The loss for numbers z and y, `count` per example, computed separately for each. */
static double by_number(int kind, const float *z, const float *y, int batch, int count, float rate, float *d) {
    double loss = 0;
    const int all = batch * count;
    for (int i = 0; i < all; i++) {
        const float error = z[i] - y[i], size = error < 0 ? -error : error, sign = 2 * y[i] - 1, margin = 1 - sign * z[i];
        const float over = margin > 0 || margin != margin ? margin : 0;
        float slope;
        if (kind == BINARY) {
            slope = 1 / (1 + exponential(ZERO - z[i])[0]) - y[i];
            loss += (z[i] > 0 ? z[i] : 0) - (double)z[i] * y[i] + log1p(exp(-fabs((double)z[i])));
        } else if (kind == SQUARED) slope = 2 * error, loss += (double)error * error;
        else if (kind == ABSOLUTE) slope = (error > 0) - (error < 0), loss += size;
        else if (kind == HUBER) {
            slope = error > 1 ? 1 : error < -1 ? -1 : error;
            loss += size > 1 ? size - 0.5 : 0.5 * (double)error * error;
        } else if (kind == HINGE) slope = over > 0 ? -sign : 0, loss += over;
        else slope = -2 * sign * over, loss += (double)over * over;
        d[i] = slope * (rate / all);
    }
    return loss / all;
}

#endif
