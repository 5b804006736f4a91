/* The structures of a network. `structures.py` has the same declarations for those that Python fills. */
#ifndef EDGETRAIN_NETWORK
#define EDGETRAIN_NETWORK

#include <stdint.h>
#include <string.h>
#include "room.h"
#include "threads.h"

enum {
    CONVOLUTION,
    DEPTHWISE,
    DENSE,
    MAX_POOLING,
    AVERAGE_POOLING,
    ACTIVATION,
    RESCALING,
    UPSAMPLING,
    ADD,
    MULTIPLY,
    CONCATENATE,
    CROP,
    DROPOUT,
    BATCH_NORMALIZATION,
    GROUP_NORMALIZATION,
    LAYER_NORMALIZATION,
    ATTENTION,
    EMBEDDING,
    PARAMETER,
    CONSTANT,
    RECURRENT
};
enum {
    LINEAR,
    RELU,
    SIGMOID,
    TANH,
    GELU,
    GELU_TANH,
    SILU,
    HARD_SIGMOID,
    HARD_SILU,
    ELU,
    SELU,
    SOFTPLUS,
    SOFTSIGN,
    MISH,
    RECIPROCAL,
    NONZERO
};
/* Those of detectors are last. */
enum { SOFTMAX, BINARY, SQUARED, ABSOLUTE, HUBER, HINGE, SQUARED_HINGE, CENTRES, REGIONS, SOFT_REGIONS };
enum { SIMPLE, LSTM, GRU, GRU_RESET_BEFORE };
enum { SGD, MOMENTUM, RMSPROP, ADAM };
/*
 * What a pass does with gradients: add them to the weights, store them, add them to the stored ones, apply the `Rule`,
 * or compute none.
 */
enum { DESCEND, STORE, ACCUMULATE, UPDATE, MEASURE };
enum { MOST_SOURCES = 8 };

/* A vector is an image of one pixel, a series one of height 1. */
typedef struct { int32_t height, width, channels; } Shape;
/* A kernel or a pool: its size, its strides, the zeros before the image, and the distance between its elements. */
typedef struct { int32_t height, width, down, right, top, left, apart_down, apart_right; } Window;
/* `PlannedCell` in `edgetrain/contracts/plans.py` describes it. */
typedef struct { int32_t kind, activation, gate_activation, backwards, sequences, flipped, zeroed; } Cell;

/* A step computes its result from sources: 0 is the network's input, i the result of step i - 1. */
typedef struct {
    int32_t operator, source_count, sources[MOST_SOURCES];
    Shape in, other, computed, out;             /* the first two sources, and the result before and after `pool` */
    Window window, pool;                        /* `pool` is a max-pooling that directly follows a convolution */
    int32_t weight, bias, mean, variance;       /* indices into the weights, or -1 */
    int32_t activation, groups, causal, first_channel;
    float leak, cap;                            /* of a ReLU: its slope below 0, and its highest value */
    float scale, offset, rate, epsilon, momentum;
    int64_t noise;                              /* index of the step's first random number */
    int32_t recurrent;                          /* index of a recurrent kernel, or -1 */
    Cell cell;
} Step;

typedef struct {
    int64_t size;
    float l1, l2;                               /* factors of its penalties */
    int64_t is_statistic;
    float *values, *gradient;
    const float *anchor, *constant;             /* Python's arrays for the `Rule`, or 0 */
    float *first, *second;                      /* the same for the optimiser's moments */
} Weight;

/* How a gradient changes a weight. `edgetrain/models/runtime/steps.py` and `optimizers.py` have the equations. */
typedef struct {
    int32_t optimizer, nesterov;
    /* Learning rate, weight decay times that, FedProx's mu, and the clip norm or 0. */
    float rate, shrink, pull, longest;
    float momentum, first_share, second_share, epsilon; /* a share is 1 - beta */
} Rule;

typedef struct {
    const Step *steps;
    Weight *weights; /* stays in Python's memory; `network_make` sets `values` and `gradient` */
    const Rule *rule;                           /* the same */
    int64_t input_size, label_size, factor_size; /* floats of one example; the factors are its labels' weights */
    int64_t noise_size;                         /* of a batch */
    int32_t step_count, weight_count, batch, loss;
    int32_t threads, magnified; /* work counts `magnified` times when it is split; only tests set more than 1 */
} Description;

typedef struct Node Node;
typedef struct Network Network;

/*
 * The memory that a node keeps from pass to pass; and the scratch memory of all nodes:
 * one for all threads, and one for each.
 */
typedef struct { Room own, shared, local; } Rooms;

typedef struct {
    /* Take the node's memory. May be 0. */
    void (*lay)(const Network *net, const Node *node, Rooms *rooms);
    void (*forward)(Network *net, Node *node, int batch);
    /* Give the sources and the weights their gradients. It may overwrite the node's own. */
    void (*backward)(Network *net, Node *node, int batch);
    int in_place;                               /* the first source's gradient may be written over the node's own */
} Operator;

/* A step with its memory. */
struct Node {
    Step step;
    const Operator *operator;
    Node *from[MOST_SOURCES];
    /* a batch normalisation whose work is partly done in this node's passes, or 0. */
    Node *normalization;
    int64_t size;                               /* floats of one example's result */
    int32_t readers, slot;                      /* number of uses of the result, and which shared array is `due` */
    int32_t learns;                             /* this node or one that it depends on has weights */
    int32_t has_due;                            /* `due` has a gradient in this pass */
    int64_t splits;                             /* how many of its jobs had several pieces */
    /* [batch][size]: the result, the loss's gradient by it, the activation's derivative. */
    float *result, *due, *slopes;
    Room own;
};

struct Network {
    Description about;
    Node *nodes;                                /* [0] is the input */
    float *labels, *factors, *noise;
    Room shared, local[MOST_THREADS];
    /* For DP-SGD: each has room for one example, and shares the input and the weights. */
    Network *copies[MOST_THREADS];
    int32_t *clipped;                           /* in a copy: its share of DP-SGD's sum */
    /* Of the pass in progress: */
    int32_t training, mode;
    int32_t is_private;                         /* gradients are wanted for each example */
    int32_t first;                              /* index of the pass's first example in the input */
    _Atomic int32_t has_unknown_id;             /* an embedding got an id for which it has no row */
    float rate, share;                          /* the factors of the gradients, and of the statistics' changes */
};

/* Return the rooms from which a thread takes what `lay` took. */
#define ROOMS(net, node, thread) (&(Rooms){(node)->own, (net)->shared, (net)->local[thread]})

static inline long pixels_of(Shape shape) { return (long)shape.height * shape.width; }
static inline long size_of(Shape shape) { return pixels_of(shape) * shape.channels; }
/* Return a weight's values, or 0 for the index -1. */
static inline const float *values_of(const Network *net, int weight) {
    return weight < 0 ? 0 : net->about.weights[weight].values;
}

/* Where a source's gradient goes, 0 if it needs none; and whether it is added to what is there. */
typedef struct { float *at; int add; } Due;
static inline Due claim(Node *source) {
    const Due due = {source->learns ? source->due : 0, source->has_due};
    source->has_due = 1;
    return due;
}
/* Return where a gradient is added, after clearing `count` numbers from `begin` on if it has none yet. */
static inline float *cleared(Due due, long begin, long count) {
    if (due.at && !due.add) memset(due.at + begin, 0, 4 * count);
    return due.at;
}
static inline float *cleared_due(Node *source, int batch) { return cleared(claim(source), 0, batch * source->size); }

#endif
