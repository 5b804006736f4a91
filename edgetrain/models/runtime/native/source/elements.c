/* Operations on single numbers: activations, rescaling, dropout, sums and products. */
#include "activations.h"
#include "network.h"
#include "operators.h"
#include "pieces.h"
#include "vectors.h"

enum { CHUNK = 2048 }; /* numbers that stay in the first-level cache from one loop to the next */
#define EACH_CHUNK(piece)                                                                     \
    for (long begin = piece.first * node->size, last = begin + piece.count * node->size, end; \
         end = least(begin + CHUNK, last), begin < end; begin = end)
#define EACH_OF_CHUNK for (long i = begin; i < end; i += L)

static void single_forward(const Pass *pass, Piece piece) {
    const Node *node = pass->node;
    const float *x = node->from[0]->result, scale = node->step.scale, offset = node->step.offset;
    float *y = node->result;
    EACH_CHUNK(piece) {
        if (node->step.operator == ACTIVATION) activate(pass->net, node, x + begin, begin, end - begin);
        else EACH_OF_CHUNK put(y + i, V(x + i) * scale + offset, end - i);
    }
}

static void single_backward(const Pass *pass, Piece piece) {
    const Node *node = pass->node;
    const float *due = node->due, scale = node->step.operator == RESCALING ? node->step.scale : 1;
    const Due dx = pass->dx[0];
    EACH_CHUNK(piece) {
        deactivate(node, begin, end - begin);
        if (dx.at != due || scale != 1) EACH_OF_CHUNK give(dx.at + i, V(due + i) * scale, end - i, dx.add);
    }
}

BY_EXAMPLES(single_operator, 0, single_forward, single_backward, 1);

/* A number is kept if its random number is at least the rate, as in TensorFlow. */
static void drop(const Network *net, const Node *node, Piece piece, const float *x, Due to) {
    const float rate = node->step.rate, factor = 1 / (1 - rate),
                *noise = net->noise + node->step.noise + net->first * node->size;
    EACH_CHUNK(piece) EACH_OF_CHUNK give(to.at + i, kept(V(noise + i) >= rate, V(x + i) * factor), end - i, to.add);
}

static void dropout_forward(const Pass *pass, Piece piece) {
    const Node *node = pass->node;
    if (pass->net->training) drop(pass->net, node, piece, node->from[0]->result, (Due){node->result, 0});
    else EACH_CHUNK(piece) copy(node->result + begin, node->from[0]->result + begin, end - begin, 0);
}

static void dropout_backward(const Pass *pass, Piece piece) {
    drop(pass->net, pass->node, piece, pass->node->due, pass->dx[0]);
}

BY_EXAMPLES(dropout_operator, 0, dropout_forward, dropout_backward, 1);

/*
 * --- sums and products: of sources with one shape, or of two,
 * of which the second is repeated along its axes of length 1 ----------
 */

static int is_broadcast(const Node *node) { return node->step.source_count > 1 && node->from[1]->size != node->size; }

/*
 * Loop over the vectors of a result: `i` is the index in it, `j` that in the second source,
 * and `left` is for `get` and `put`.
 */
#define EACH_PAIR(s, piece)                                                                            \
    for (long b = piece.first, at = b * node->size, C = s->out.channels, wide = s->other.channels > 1; \
         b < piece.first + piece.count; b++)                                                           \
        for (long y = 0; y < s->out.height; y++)                                                       \
            for (long x = 0; x < s->out.width; x++, at += C)                                           \
                for (long i = at, left = C,                                                            \
                          j = ((b * s->other.height + (s->other.height > 1) * y) * s->other.width +    \
                               (s->other.width > 1) * x) *                                             \
                              s->other.channels;                                                       \
                     left > 0; i += L, left -= L, j += wide * L)
#define SECOND (wide ? V(second + j) : ZERO + second[j])

static void combining_forward(const Pass *pass, Piece piece) {
    const Node *node = pass->node;
    const Step step = node->step, *s = &step;
    const float *first = node->from[0]->result;
    float *result = node->result;
    if (is_broadcast(node)) {
        const float *second = node->from[1]->result;
        EACH_PAIR(s, piece) put(result + i, s->operator == ADD ? V(first + i) + SECOND : V(first + i) * SECOND, left);
        activate(pass->net, node, result + piece.first * node->size, piece.first * node->size,
                 piece.count * node->size);
        return;
    }
    EACH_CHUNK(piece) {
        const float *before = first;
        for (int k = 1; k < s->source_count; k++, before = result) {
            const float *x = node->from[k]->result;
            EACH_OF_CHUNK put(result + i, s->operator == ADD ? V(before + i) + V(x + i) : V(before + i) * V(x + i),
                              end - i);
        }
        activate(pass->net, node, before + begin, begin, end - begin);
    }
}

static void broadcast_backward(const Pass *pass, Piece piece) {
    const Node *node = pass->node;
    const Step step = node->step, *s = &step;
    const float *first = node->from[0]->result, *second = node->from[1]->result, *due = node->due;
    const Due to_first = pass->dx[0], to_second = pass->dx[1];
    deactivate(node, piece.first * node->size, piece.count * node->size);
    cleared(to_second, piece.first * node->from[1]->size, piece.count * node->from[1]->size);
    EACH_PAIR(s, piece) {
        const vf d = get(due + i, left), share = s->operator == ADD ? d : d * get(first + i, left);
        if (to_first.at) give(to_first.at + i, s->operator == ADD ? d : d * SECOND, left, to_first.add);
        if (to_second.at && wide) give(to_second.at + j, share, left, 1);
        else if (to_second.at) to_second.at[j] += sum_of(share)[0];
    }
}

static void combining_backward(const Pass *pass, Piece piece) {
    const Node *node = pass->node;
    const int count = node->step.source_count;
    const float *due = node->due;
    if (is_broadcast(node)) { broadcast_backward(pass, piece); return; }
    EACH_CHUNK(piece) {
        deactivate(node, begin, end - begin);
        for (int k = count - 1; k >= 0; k--) {
            const Due to = pass->dx[k];
            if (to.at && node->step.operator == MULTIPLY) {
                const float *other = node->from[1 - k]->result;
                EACH_OF_CHUNK give(to.at + i, V(due + i) * V(other + i), end - i, to.add);
            } else if (to.at && to.at != due) copy(to.at + begin, due + begin, end - begin, to.add);
        }
    }
}

BY_EXAMPLES(combining_operator, 0, combining_forward, combining_backward, 1);
