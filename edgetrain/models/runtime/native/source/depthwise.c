/*
 * Convolutions with one filter for each channel. The sums have the width of a frame's plane,
 * so each element of the kernel is one offset in flat arrays, and vectors are full for any number of channels.
 * The surplus columns are dropped; in a gradient they are zeros.
 */
#include <stdint.h>
#include <string.h>
#include "channels.h"
#include "frames.h"
#include "network.h"
#include "operators.h"
#include "pieces.h"
#include "results.h"
#include "room.h"
#include "updates.h"
#include "vectors.h"

/* Periods of results; elements of the kernel, and periods, for its gradient. */
enum { AT_ONCE = 4, ELEMENTS_AT_ONCE = 5, SUMMED = 32 };
enum { FEWEST_PIXELS = 32 };                              /* of a piece */

/* An element of the kernel: its index, and its offset in the array that it multiplies. */
typedef struct { long index, offset; } Element;

typedef struct {
    long count, period, margin, length,
        overrun; /* elements of the kernel; numbers before `wide`, in it, and read after an array */
    Frame frame, sums;                          /* the image; and the sums in `wide` */
    float *kernel, *change;                     /* [element][period] */
    float *framed, *back, *wide;
    Element *elements, *of_plane;
    Terms kernel_change;
    Results results;
} Work;

static long pieces_in(const Network *net, const Step *s, int batch) {
    const double pixel = (double)s->in.channels * (2 * s->window.height * s->window.width + 2 * NUMBER);
    return pieces_of(net, batch, pixel * batch * pixels_of(s->computed), pixel * FEWEST_PIXELS);
}

static Work work_in(const Network *net, const Node *node, Rooms *rooms) {
    const Step *s = &node->step;
    Room *scratch = &rooms->local;
    const Window k = s->window;
    const long C = s->in.channels, below = (k.height - 1l) * k.apart_down / k.down,
               beside = (k.width - 1l) * k.apart_right / k.right;
    Work w = {.count = (long)k.height * k.width, .period = period_of(C, 1)};
    w.frame = (Frame){s->in, s->computed.height + below, s->computed.width + beside, k.down, k.right, k.top, k.left};
    w.sums = (Frame){s->computed, s->computed.height, w.frame.width, 1, 1, 0, 0};
    w.margin = padded((below * w.frame.width + beside) * C), w.length = frame_size(&w.sums),
    w.overrun = AT_ONCE * w.period + beside * C + L;
    w.kernel = floats(scratch, w.count * w.period), w.change = floats(scratch, w.count * w.period);
    w.framed = floats(scratch, frame_size(&w.frame) + w.overrun),
    w.back = floats(scratch, frame_size(&w.frame) + w.overrun);
    w.wide = floats(scratch, w.margin + plane_size(&w.frame) + w.overrun);
    w.elements = take(scratch, w.count * sizeof(Element)), w.of_plane = take(scratch, w.count * sizeof(Element));
    w.kernel_change = terms_in(net, &rooms->shared, w.count * C, pieces_in(net, s, net->about.batch));
    w.results = results_in(net, node, 1, rooms);
    return w;
}

static void lay(const Network *net, const Node *node, Rooms *rooms) { work_in(net, node, rooms); }

/* Return a thread's memory. For its first piece, write the kernel's tables and the frame's border of zeros. */
static Work prepared(const Network *net, const Node *node, Piece piece) {
    const Work w = work_in(net, node, ROOMS(net, node, piece.thread));
    const Window k = node->step.window;
    const long C = node->step.in.channels;
    if (!piece.is_new) return w;
    for (long e = 0; e < w.count; e++) {
        const long y = e / k.width * k.apart_down, x = e % k.width * k.apart_right,
                   plane = y % k.down * k.right + x % k.right;
        w.elements[e] = (Element){e, plane * plane_size(&w.frame) + (y / k.down * w.frame.width + x / k.right) * C};
        memcpy(w.kernel + e * w.period, values_of(net, node->step.weight) + e * C, 4 * C);
        repeat(w.kernel + e * w.period, C, w.period);
    }
    memset(w.framed, 0, 4 * (frame_size(&w.frame) + w.overrun));
    return w;
}

/*
 * Compute y[i] = bias + the sum over the elements of kernel times x[offset + i],
 * for `length` numbers and up to AT_ONCE periods more.
 */
static void correlate(const Work *w, const Element *elements, long count, const float *x, const float *bias, float *y,
                      long length) {
    const long period = w->period;
    const float *kernel = w->kernel;
    for (long base = 0; base < length; base += AT_ONCE * period) for (long j = 0; j < period; j += L) {
        vf sums[AT_ONCE];
        UNROLL for (int u = 0; u < AT_ONCE; u++) sums[u] = bias ? V(bias + j) : ZERO;
        for (long e = 0; e < count; e++) {
            const vf weight = V(kernel + elements[e].index * period + j);
            const float *from = x + elements[e].offset + base + j;
            UNROLL for (int u = 0; u < AT_ONCE; u++) sums[u] += weight * V(from + u * period);
        }
        UNROLL for (int u = 0; u < AT_ONCE; u++) put(y + base + j + u * period, sums[u], period - j);
    }
}

static void forward_examples(const Pass *pass, Piece piece) {
    const Network *net = pass->net;
    const Node *node = pass->node;
    const Work w = prepared(net, node, piece);
    const long C = node->step.in.channels;
    float *bias = node->step.bias < 0 ? 0 : memcpy(w.change, values_of(net, node->step.bias), 4 * C);
    if (bias) repeat(bias, C, w.period);
    EACH_ITEM(b, piece) {
        enframe(&w.frame, node->from[0]->result + b * node->from[0]->size, w.framed);
        correlate(&w, w.elements, w.count, w.framed, bias, w.wide, w.length);
        unframe(&w.sums, w.wide, sums_for(node, &w.results, b), 0);
        finish(net, node, &w.results, piece, b, 1);
    }
}

static void forward(Network *net, Node *node, int batch) {
    split(&(Pass){.net = net, .node = node}, forward_examples, batch, pieces_in(net, &node->step, batch));
}

/* Add the products of the framed image and the gradient d of its sums to the kernel's gradient. */
static void add_to_change(const Work *w, const float *d) {
    const long period = w->period;
    for (long base = 0; base < w->length; base += SUMMED * period)
        for (long first = 0; first < w->count; first += ELEMENTS_AT_ONCE) {
            const long end = least(w->length, base + SUMMED * period);
            const float *from[ELEMENTS_AT_ONCE];
            UNROLL for (int e = 0; e < ELEMENTS_AT_ONCE; e++) from[e] =
                w->framed + w->elements[least(first + e, w->count - 1)].offset;
            for (long j = 0; j < period; j += L) {
                vf sums[ELEMENTS_AT_ONCE] = {ZERO};
                for (long i = base + j; i < end; i += period) {
                    const vf due = V(d + i);
                    UNROLL for (int e = 0; e < ELEMENTS_AT_ONCE; e++) sums[e] += due * V(from[e] + i);
                }
                UNROLL for (int e = 0; e < ELEMENTS_AT_ONCE; e++) if (first + e < w->count)
                    give(w->change + (first + e) * period + j, sums[e], period - j, 1);
            }
        }
}

/* Compute the gradient of each plane, in order: what is written past a plane's end is overwritten by the next. */
static void give_to_planes(const Work *w, const float *d) {
    const long size = plane_size(&w->frame);
    for (long begin = 0; begin < frame_size(&w->frame); begin += size) {
        long count = 0;
        for (const Element *e = w->elements; e < w->elements + w->count; e++)
            if (e->offset >= begin && e->offset < begin + size)
                w->of_plane[count++] = (Element){e->index, begin - e->offset};
        correlate(w, w->of_plane, count, d, 0, w->back + begin, size);
    }
}

static void backward_examples(const Pass *pass, Piece piece) {
    const Network *net = pass->net;
    const Node *node = pass->node;
    const Work w = prepared(net, node, piece);
    const long C = node->step.in.channels, size = node->from[0]->size;
    const Due dx = pass->dx[0];
    float *d = w.wide + w.margin;
    if (piece.is_new) memset(w.wide, 0, 4 * (w.margin + plane_size(&w.frame) + w.overrun));
    memset(w.change, 0, 4 * w.count * w.period);
    EACH_ITEM(b, piece) {
        enframe(&w.sums, gradient_of_sums(net, node, &w.results, piece, b, 1), d);
        enframe(&w.frame, node->from[0]->result + b * size, w.framed);
        add_to_change(&w, d);
        if (!dx.at) continue;
        give_to_planes(&w, d);
        unframe(&w.frame, w.back, dx.at + b * size, dx.add);
    }
    for (long e = 0; e < w.count; e++)
        for (long j = 0; j < w.period; j += C)
            copy(term_of(w.kernel_change, piece) + e * C, w.change + e * w.period + j, C, j > 0);
    close_term(w.kernel_change, piece);
}

static void backward(Network *net, Node *node, int batch) {
    const Pass pass = {net, node, {claim(node->from[0])}, 0};
    const Work w = work_in(net, node, ROOMS(net, node, 0));
    const long pieces = pieces_in(net, &node->step, batch);
    split(&pass, backward_examples, batch, pieces);
    commit_terms(&pass, node->step.weight, w.kernel_change, pieces);
    commit_bias(&pass, &w.results, pieces);
}

const Operator depthwise_operator = {lay, forward, backward, 0};
