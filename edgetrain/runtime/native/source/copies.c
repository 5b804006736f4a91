/* Steps that only move numbers: concatenation, upsampling, and cropping or padding. Each has one loop for both directions. */
#include "network.h"
#include "operators.h"
#include "vectors.h"

/* Copy `count` numbers from a source to the result. With `dx`, add their gradient to it instead. */
INLINE void move(const Node *node, const Node *source, float *dx, long from, long to, long count) {
    if (dx) copy(dx + from, node->due + to, count, 1);
    else copy(node->result + to, source->result + from, count, 0);
}

/* Concatenate on the last axis: all sources have the same pixels, and their size determines their channels. */
static void concatenate(Node *node, int batch, int back) {
    const long pixels = pixels_of(node->step.out), N = node->step.out.channels;
    for (long k = 0, begin = 0, C; k < node->step.source_count; k++, begin += C) {
        float *dx = back ? cleared_due(node->from[k], batch) : 0;
        C = node->from[k]->size / pixels;
        for (long i = 0; (dx || !back) && i < pixels * batch; i++) move(node, node->from[k], dx, i * C, i * N + begin, C);
    }
}

/* Repeat each pixel in a window of equal ones. */
static void upsample(Node *node, int batch, int back) {
    const Step *s = &node->step;
    const long C = s->in.channels;
    float *dx = back ? cleared_due(node->from[0], batch) : 0;
    for (long y = 0, to = 0; y < (long)batch * s->out.height; y++)
        for (long x = 0, from = y / s->window.height * s->in.width * C; x < s->in.width; x++, from += C)
            for (long j = 0; j < s->window.width; j++, to += C) move(node, node->from[0], dx, from, to, C);
}

/* The result begins `top` and `left` before the source, and at its `first_channel`. Outside the source it is zero. */
static void crop(Node *node, int batch, int back) {
    const Step *s = &node->step;
    const long top = s->window.top, left = s->window.left, C = s->in.channels, N = s->out.channels;
    const long first = most(0, left), end = least(s->out.width, left + s->in.width), run = C == N ? end - first : 1;
    float *dx = back ? cleared_due(node->from[0], batch) : 0;
    for (long b = 0; b < batch; b++) for (long y = most(0, top); y < least(s->out.height, top + s->in.height); y++)
        for (long x = first; x < end; x += run) {
            const long from = ((b * s->in.height + y - top) * s->in.width + x - left) * C + s->first_channel;
            move(node, node->from[0], dx, from, ((b * s->out.height + y) * s->out.width + x) * N, run * N);
        }
}

#define DEFINE(name, function)                                                                                                   \
    static void function##_forward(Network *net, Node *node, int batch) { (void)net, function(node, batch, 0); }                 \
    static void function##_backward(Network *net, Node *node, int batch) { (void)net, function(node, batch, 1); }                \
    const Operator name = {0, function##_forward, function##_backward, 0};
DEFINE(concatenate_operator, concatenate)
DEFINE(upsampling_operator, upsample)
DEFINE(crop_operator, crop)
