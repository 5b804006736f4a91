/* An image's targets from its objects, and the loss for them. */
#include "detection.h"
#include <math.h>
#include <string.h>
#include "functions.h"
#include "network.h"
#include "room.h"
#include "vectors.h"

enum { BOX_NUMBERS = 4 };
static const float SPREAD = 0.09f, LEAST_EXTENT = 1e-4f, OBJECT_SIZE = 0.25f, CENTRE_WEIGHT = 1;
static const float REGION_WEIGHT = 8, LEAST_SPREAD = 0.6f, LEAST_BUMP = 0.02f, RANK_STEP = 0x1p-20f;
static const float SOFT_REGION_WEIGHT = 3, FULL_CELLS = 4;

typedef struct { float label, xmin, ymin, xmax, ymax, crowd; } Object;

/*
 * An object along one axis: in cells its middle, the cell of that, and its ends; its extent as a fraction of the image.
 */
typedef struct { float middle, cell, low, high, extent, bump_sum; const float *bumps; } Extent;

/*
 * `targets` and `weights` have the output's shape: a class's bump and whether it counts,
 * or a box's number and its error's weight.
 * For each cell, `owner` is the claim of the object that owns it, and `label` and `bump_sum` are that object's.
 */
typedef struct { float *targets, *weights, *is_box, *owner, *label, *bump_sum, *down, *right; } Work;

static Work work_in(Shape out, Room *scratch) {
    Work w;
    w.targets = floats(scratch, size_of(out)), w.weights = floats(scratch, size_of(out)),
    w.is_box = floats(scratch, size_of(out));
    w.label = floats(scratch, pixels_of(out)), w.bump_sum = floats(scratch, pixels_of(out));
    w.owner = floats(scratch, pixels_of(out)), w.down = floats(scratch, out.height),
    w.right = floats(scratch, out.width);
    return w;
}

void lay_detection(Shape out, Room *scratch) { work_in(out, scratch); }

static Extent extent_of(float low, float high, int cells, float least_spread, float *bumps) {
#pragma clang fp contract(off) /* the cell must be the same as in LiteRT */
    const float middle = (low + high) * (cells / 2.f), cell = fminf(floorf(middle), cells - 1.f);
    const float deviation = fmaxf(high - low, fmaxf(LEAST_EXTENT, least_spread / (SPREAD * cells))) * (SPREAD * cells);
    Extent e = {middle, cell, low * cells, high * cells, fmaxf(high - low, LEAST_EXTENT), 0, bumps};
    for (int i = 0; i < cells; i++)
        e.bump_sum += bumps[i] = expf((i - cell) * (i - cell) * (-0.5f / (deviation * deviation)));
    return e;
}
static int covers(Extent e, long cell) { return cell + 0.5f > e.low && cell + 0.5f < e.high; }

/* Add an object's bump to the targets, and its box to the cells that it owns. `rank` decides between equal bumps. */
static void add_object(const Work w, Shape out, int kind, Object o, float rank) {
    const int regions = kind != CENTRES;
    const long classes = out.channels - BOX_NUMBERS, label = o.label < classes ? (long)o.label : -1;
    const Extent down = extent_of(o.ymin, o.ymax, out.height, regions * LEAST_SPREAD, w.down);
    const Extent right = extent_of(o.xmin, o.xmax, out.width, regions * LEAST_SPREAD, w.right);
    const float height = logf(down.extent / OBJECT_SIZE), width = logf(right.extent / OBJECT_SIZE);
    const float bump_sum = down.bump_sum * right.bump_sum,
                share = (kind == SOFT_REGIONS ? SOFT_REGION_WEIGHT : REGION_WEIGHT) / bump_sum;
    for (long y = 0, cell = 0; y < out.height; y++) for (long x = 0; x < out.width; x++, cell++) {
        float *targets = w.targets + cell * out.channels, *weights = w.weights + cell * out.channels;
        if (o.crowd) {
            if (covers(down, y) && covers(right, x)) memset(weights, 0, 4 * classes);
            continue;
        }
        const float bump = down.bumps[y] * right.bumps[x],
                    claim = regions ? bump * rank : y == down.cell && x == right.cell;
        if (label >= 0 && bump > targets[label]) targets[label] = bump;
        if (!(claim > w.owner[cell] && bump > LEAST_BUMP)) continue;
        w.owner[cell] = claim, w.label[cell] = label, w.bump_sum[cell] = bump_sum;
        const float box[] = {down.middle - y - 0.5f, right.middle - x - 0.5f, height, width};
        const float units[] = {fminf(2.f / out.height / down.extent, 1), fminf(2.f / out.width / right.extent, 1), 1,
                               1};
        for (int i = 0; i < BOX_NUMBERS; i++)
            targets[classes + i] = box[i], weights[classes + i] = regions ? bump * share * units[i] : CENTRE_WEIGHT;
    }
}

static int has_class(const Work w, long cell) { return w.owner[cell] > 0 && w.label[cell] >= 0; }

/* The losses of scores, and their derivatives by the logits. */
typedef struct { vf loss, slope; } Terms;

INLINE Terms focal(vf logit, vf target, vf weight) {
    const vf away = 1.f - target, p = sigmoid(logit), q = 1.f - p, low = softplus(-absolute(logit));
    const vf minus_log_p = kept(logit < ZERO, -logit) + low, minus_log_q = kept(logit > ZERO, logit) + low;
    const vf peak = kept(away <= ZERO, q * q), rest = away * away * away * away * weight * p * p;
    return (Terms){peak * minus_log_p + rest * minus_log_q,
                   rest * (p + 2.f * q * minus_log_q) - peak * (q + 2.f * p * minus_log_p)};
}

INLINE Terms quality_focal(vf logit, vf target, vf weight) {
    const vf p = sigmoid(logit), entropy = softplus(logit) - target * logit, error = p - target;
    return (Terms){weight * error * error * entropy, weight * error * (error * error + 2.f * p * (1.f - p) * entropy)};
}

/* Return the cross entropy of the classes in a cell that an object owns, and add `rate` times its gradient to d. */
static double class_loss(const float *z, long classes, long label, float weight, float rate, float *d) {
    vf best = ZERO + z[0], sum = ZERO;
    for (long c = 0; c < classes; c += L) best = pick(lanes(classes - c) & (V(z + c) > best), V(z + c), best);
    best = highest_of(best);
    for (long c = 0; c < classes; c += L) sum += kept(lanes(classes - c), exponential(V(z + c) - best));
    const float total = sum_of(sum)[0];
    for (long c = 0; c < classes; c += L)
        put(d + c, V(d + c) + exponential(V(z + c) - best) * (weight * rate / total), classes - c);
    d[label] -= weight * rate;
    return weight * (log(total) - (z[label] - best[0]));
}

double detection_loss(const Network *net, Room scratch, Shape out, const float *z, const float *objects, float rate,
                      float *d) {
    const Work w = work_in(out, &scratch);
    const long size = size_of(out), count = net->about.label_size * sizeof(float) / sizeof(Object);
    memset(w.targets, 0, 4 * size), memset(w.owner, 0, 4 * pixels_of(out));
    for (long i = 0; i < size; i += out.channels)
        for (long c = 0; c < out.channels; c++)
            w.weights[i + c] = 1 - (w.is_box[i + c] = c >= out.channels - BOX_NUMBERS);
    for (long i = 0; i < count; i++) {
        const Object o = ((const Object *)objects)[i];
        if (o.label >= 0) add_object(w, out, net->about.loss, o, 1 - RANK_STEP * i);
    }
    const int is_soft = net->about.loss == SOFT_REGIONS;
    for (long cell = 0; is_soft && cell < pixels_of(out); cell++)
        if (has_class(w, cell))
            w.weights[cell * out.channels + (long)w.label[cell]] = fminf(FULL_CELLS / w.bump_sum[cell], 1);
    double loss = 0;
    for (long i = 0; i < size; i += L) {
        const vf logit = V(z + i), target = V(w.targets + i), weight = V(w.weights + i);
        const Terms score = is_soft ? quality_focal(logit, target, weight) : focal(logit, target, weight);
        const vi is_box = V(w.is_box + i) > ZERO;
        put(d + i, pick(is_box, sign_of(logit - target) * weight, score.slope) * rate, size - i);
        loss += sum_of(kept(lanes(size - i), pick(is_box, absolute(logit - target) * weight, score.loss)))[0];
    }
    for (long cell = 0; is_soft && cell < pixels_of(out); cell++) {
        const long at = cell * out.channels, classes = out.channels - BOX_NUMBERS;
        /* The weight of a box's height is that of the class, times SOFT_REGION_WEIGHT. */
        if (has_class(w, cell))
            loss += class_loss(z + at, classes, w.label[cell], w.weights[at + classes + 2] / SOFT_REGION_WEIGHT, rate,
                               d + at);
    }
    return loss;
}
