/*
 * Steps that only move numbers: concatenation, upsampling, and cropping or padding.
 * Each has one loop for both directions.
 */
#include "network.h"
#include "operators.h"
#include "pieces.h"
#include "vectors.h"

/* Copy `count` numbers from a source to the result. With `dx`, add their gradient to it instead. */
INLINE void move(const Node *node, const Node *source, float *dx, long from, long to, long count) {
    if (dx) copy(dx + from, node->due + to, count, 1);
    else copy(node->result + to, source->result + from, count, 0);
}

/* Return where a piece adds to the gradient of source k; 0 if that needs none, or in the forward pass. */
static float *due_of(const Pass *pass, Piece piece, long k) {
    const long size = pass->node->from[k]->size;
    return cleared(pass->dx[k], piece.first * size, piece.count * size);
}

/* Concatenate on the last axis: all sources have the same pixels, and their size determines their channels. */
INLINE void concatenate(const Pass *pass, Piece piece, int back) {
    const Node *node = pass->node;
    const long pixels = pixels_of(node->step.out), N = node->step.out.channels;
    for (long k = node->step.source_count - 1, begin = N; k >= 0; k--) {
        const long C = node->from[k]->size / pixels, end = (piece.first + piece.count) * pixels;
        float *dx = due_of(pass, piece, k);
        begin -= C;
        for (long i = piece.first * pixels; (dx || !back) && i < end; i++)
            move(node, node->from[k], dx, i * C, i * N + begin, C);
    }
}

/* Repeat each pixel in a window of equal ones. */
static void upsample(const Pass *pass, Piece piece) {
    const Node *node = pass->node;
    const Step *s = &node->step;
    const long C = s->in.channels;
    float *dx = due_of(pass, piece, 0);
    for (long y = piece.first * s->out.height, to = piece.first * node->size;
         y < (piece.first + piece.count) * s->out.height; y++)
        for (long x = 0, from = y / s->window.height * s->in.width * C; x < s->in.width; x++, from += C)
            for (long j = 0; j < s->window.width; j++, to += C) move(node, node->from[0], dx, from, to, C);
}

/* The result begins `top` and `left` before the source, and at its `first_channel`. Outside the source it is zero. */
static void crop(const Pass *pass, Piece piece) {
    const Node *node = pass->node;
    const Step *s = &node->step;
    const long top = s->window.top, left = s->window.left, C = s->in.channels, N = s->out.channels;
    const long first = most(0, left), end = least(s->out.width, left + s->in.width), run = C == N ? end - first : 1;
    float *dx = due_of(pass, piece, 0);
    EACH_ITEM(b, piece) for (long y = most(0, top); y < least(s->out.height, top + s->in.height); y++)
        for (long x = first; x < end; x += run) {
            const long from = ((b * s->in.height + y - top) * s->in.width + x - left) * C + s->first_channel;
            move(node, node->from[0], dx, from, ((b * s->out.height + y) * s->out.width + x) * N, run * N);
        }
}

static void join(const Pass *pass, Piece piece) { concatenate(pass, piece, 0); }
static void separate(const Pass *pass, Piece piece) { concatenate(pass, piece, 1); }

BY_EXAMPLES(concatenate_operator, 0, join, separate, 0);
BY_EXAMPLES(upsampling_operator, 0, upsample, upsample, 0);
BY_EXAMPLES(crop_operator, 0, crop, crop, 0);
