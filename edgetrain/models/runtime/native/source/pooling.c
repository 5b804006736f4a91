/* The maximum or the mean of windows, which may overlap. Padding does not count in either. */
#include "pooling.h"
#include <string.h>
#include "network.h"
#include "operators.h"
#include "pieces.h"
#include "room.h"
#include "vectors.h"

/* The part of a window that is in the image: its rows and columns, and the offset that its first element would have. */
typedef struct { long top, bottom, left, right, at; } Inside;

INLINE Inside inside(const int is_square, Window w, Shape in, long row, long column) {
    if (is_square) return (Inside){0, 2, 0, 2, 2 * (row * in.width + column) * in.channels};
    const long y = row * w.down - w.top, x = column * w.right - w.left;
    return (Inside){most(0, -y), least(w.height, in.height - y), most(0, -x), least(w.width, in.width - x),
                    (y * in.width + x) * in.channels};
}
/* Return 1 for the most common pool, 2 x 2 with stride 2. */
static int is_square(Window w, Shape in, Shape out) {
    return w.height == 2 && w.width == 2 && w.down == 2 && w.right == 2 && 2 * out.height <= in.height &&
           2 * out.width <= in.width;
}

#define EACH_WINDOW                                     \
    for (long row = 0, at = 0; row < out.height; row++) \
        for (long column = 0; column < out.width; column++, at += in.channels)
#define EACH_ELEMENT(s) for (long i = s.top; i < s.bottom; i++) for (long j = s.left; j < s.right; j++)
#define ELEMENT(s) (s.at + (i * in.width + j) * in.channels + c)

INLINE void highest(const int square, Window w, Shape in, Shape out, const float *x, float *y, float *chosen) {
    EACH_WINDOW {
        const Inside s = inside(square, w, in, row, column);
        for (long c = 0; c < in.channels; c += L) {
            vf best = ZERO - __builtin_inff();
            vi index = (vi){0} + (int32_t)(s.top * w.width + s.left);
            EACH_ELEMENT(s) {
                const vf one = V(x + ELEMENT(s));
                const vi higher = is_higher(one, best);
                best = pick(higher, one, best);
                index = (higher & (int32_t)(i * w.width + j)) | (~higher & index);
            }
            put(y + at + c, best, in.channels - c);
            put(chosen + at + c, (vf)index, in.channels - c);
        }
    }
}

/* Spread each window's gradient: to its chosen element, or without `chosen` evenly. */
INLINE void spread(const int square, Window w, Shape in, Shape out, const float *due, const float *chosen, Due dx) {
    const int is_tiling = w.down == w.height && w.right == w.width;
    const int is_covered = is_tiling && (long)out.height * w.down >= in.height && (long)out.width * w.right >= in.width;
    if (!dx.add && !is_covered) memset(dx.at, 0, 4 * size_of(in));
    const int add = dx.add || !is_tiling;
    EACH_WINDOW {
        const Inside s = inside(square, w, in, row, column);
        const float share = 1.f / ((s.bottom - s.top) * (s.right - s.left));
        for (long c = 0; c < in.channels; c += L) {
            const vf d = V(due + at + c);
            const vi index = (vi)(chosen ? V(chosen + at + c) : ZERO);
            EACH_ELEMENT(s)
                give(dx.at + ELEMENT(s), chosen ? kept(index == (int32_t)(i * w.width + j), d) : d * share,
                     in.channels - c, add);
        }
    }
}

void pool_highest(Window w, Shape in, Shape out, const float *x, float *y, float *chosen) {
    if (is_square(w, in, out)) highest(1, w, in, out, x, y, chosen);
    else highest(0, w, in, out, x, y, chosen);
}

void unpool_highest(Window w, Shape in, Shape out, const float *due, const float *chosen, Due dx) {
    if (is_square(w, in, out)) spread(1, w, in, out, due, chosen, dx);
    else spread(0, w, in, out, due, chosen, dx);
}

static void pool_mean(Window w, Shape in, Shape out, const float *x, float *y) {
    EACH_WINDOW {
        const Inside s = inside(0, w, in, row, column);
        const float share = 1.f / ((s.bottom - s.top) * (s.right - s.left));
        for (long c = 0; c < in.channels; c += L) {
            vf sum = ZERO;
            EACH_ELEMENT(s) sum += V(x + ELEMENT(s));
            put(y + at + c, sum * share, in.channels - c);
        }
    }
}

static void lay(const Network *net, const Node *node, Rooms *rooms) {
    if (node->step.operator == MAX_POOLING) floats(&rooms->own, node->size * net->about.batch);
}

static void forward(const Pass *pass, Piece piece) {
    const Node *node = pass->node;
    const Step *s = &node->step;
    EACH_ITEM(b, piece) {
        const float *x = node->from[0]->result + b * node->from[0]->size;
        float *y = node->result + b * node->size;
        if (s->operator == MAX_POOLING)
            pool_highest(s->window, s->in, s->out, x, y, (float *)node->own.base + b * node->size);
        else pool_mean(s->window, s->in, s->out, x, y);
    }
}

static void backward(const Pass *pass, Piece piece) {
    const Node *node = pass->node;
    const Step *s = &node->step;
    const Due dx = pass->dx[0];
    EACH_ITEM(b, piece) {
        const Due one = {dx.at + b * node->from[0]->size, dx.add};
        const float *due = node->due + b * node->size;
        if (s->operator == MAX_POOLING)
            unpool_highest(s->window, s->in, s->out, due, (float *)node->own.base + b * node->size, one);
        else spread(0, s->window, s->in, s->out, due, 0, one);
    }
}

BY_EXAMPLES(pooling_operator, lay, forward, backward, 0);
