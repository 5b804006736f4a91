/* Boosted trees (docs/adr/0076): the loops of federated/learners/trees/kernels.py. Python has checked all indices. */
#include <stdint.h>
#include "linkage.h"
#include "vectors.h"

/* Vector instructions that gather are slower here than single loads. */
#define SCALAR _Pragma("clang loop vectorize(disable)")
#define FOURFOLD _Pragma("clang loop unroll_count(4)")

enum { WALKERS = 16, BLOCK = 256 };
/*
 * The most examples of a leaf that are added together, and the vectors of them that are compared with an edge at once.
 */
enum { GROUP = 64, COMPARED = L < 16 ? 4 : 2 };

/* `rule` is 0 or 1 for the side of a missing number, or else the offset of the node's subset. */
typedef struct { int32_t feature; float threshold; int32_t left, rule; } Node;
typedef struct { int32_t feature, first_bin, last, is_category; } Histogram;
typedef int64_t Pair __attribute__((vector_size(16), aligned(8)));

/* Several examples walk together, so that the processor need not wait for each node. */
INLINE void walk(const Node *nodes, const uint8_t *subsets, const float *values, int64_t features, int count,
                 int is_plain, int32_t *restrict at) {
    for (int32_t moved = 1; moved;) {
        moved = 0;
        SCALAR for (int i = 0; i < count; i++) {
            const Node *node = nodes + at[i];
            const float value = values[i * features + node->feature];
            int32_t right = value > node->threshold;
            if (!is_plain)
                right = node->rule > 1 ? subsets[node->rule + (int64_t)value] : right | ((value != value) & node->rule);
            at[i] = node->left + right;
            moved |= nodes[at[i]].left ^ at[i];
        }
    }
}

/*
 * Move the examples from the nodes in `reached` [trees][rows] to their leaves,
 * and add the leaves' values to the scores.
 * `is_plain`: there are no subsets or gaps.
 */
void PUBLIC(trees_descend)(const Node *nodes, const uint8_t *subsets, const float *leaf_values, const float *values,
                           double *scores, int32_t *reached, int64_t trees, int64_t rows, int64_t features,
                           int64_t outputs, int64_t is_plain) {
    for (int64_t begin = 0; begin < rows; begin += BLOCK) {
        const int64_t end = begin + BLOCK < rows ? begin + BLOCK : rows;
        for (int64_t tree = 0; tree < trees; tree++) {
            int32_t *at = reached + tree * rows;
            for (int64_t row = begin; row < end; row += WALKERS) {
                const int count = end - row < WALKERS ? (int)(end - row) : WALKERS;
                if (is_plain && count == WALKERS)
                    walk(nodes, subsets, values + row * features, features, WALKERS, 1, at + row);
                else walk(nodes, subsets, values + row * features, features, count, 0, at + row);
            }
            for (int64_t k = 0; k < outputs; k++)
                SCALAR for (int64_t row = begin; row < end; row++) scores[row * outputs + k] +=
                    leaf_values[at[row] * outputs + k];
        }
    }
}

/*
 * Write the bin of each of a column's `size` numbers: the first whose edge it does not exceed. NaN exceeds every edge.
 */
INLINE void find_bins(const float *column, int size, const float *restrict edges, int32_t last,
                      int32_t *restrict bins) {
    for (int begin = 0; begin < size; begin += COMPARED * L) {
        vi found[COMPARED];
        for (int i = 0; i < COMPARED; i++) found[i] = (vi){0} + last;
        for (int edge = 0; edge < last; edge++)
            for (int i = 0; i < COMPARED; i++) found[i] += V(column + begin + i * L) <= edges[edge]; /* true is -1 */
        __builtin_memcpy(bins + begin, found, sizeof found);
    }
}

/* Add `size` examples of one leaf to its sums, and for `count` scores to its histograms from `next` to `end`. */
INLINE void add_group(const int32_t *members, int size, const Histogram *next, const Histogram *end,
                      const float *restrict edges, const float *values, int64_t features, const int64_t *terms,
                      int64_t width, const int32_t *scores, int count, int64_t *restrict of_leaf,
                      int64_t *restrict by_bin) {
    Pair pairs[GROUP][3];
    const float *rows[GROUP];
    float column[GROUP] = {0};
    SCALAR for (int i = 0; i < size; i++) {
        const int64_t *own = terms + members[i] * width;
        rows[i] = values + members[i] * features;
        __builtin_prefetch(rows[i]);
        __builtin_prefetch(rows[i] + features - 1);
        for (int64_t k = 0; k < width; k++) of_leaf[k] += own[k];
        for (int k = 0; k < count; k++) pairs[i][k] = *(const Pair *)(own + 1 + 3 * scores[k]);
    }
    for (; next < end; next++) {
        const Histogram one = *next;
        int64_t *const histogram = by_bin + (int64_t)one.first_bin * (1 + 2 * count);
        int32_t bins[GROUP];
        if (one.is_category) {
            SCALAR for (int i = 0; i < size; i++) bins[i] = (int32_t)least((int32_t)rows[i][one.feature], one.last);
        } else {
            SCALAR FOURFOLD for (int i = 0; i < size; i++) column[i] = rows[i][one.feature];
            find_bins(column, size, edges + one.first_bin, one.last, bins);
        }
        SCALAR FOURFOLD for (int i = 0; i < size; i++) {
            int64_t *sums = histogram + (int64_t)bins[i] * (1 + 2 * count);
            sums[0]++;
            for (int k = 0; k < count; k++) *(Pair *)(sums + 1 + 2 * k) += pairs[i][k];
        }
    }
}

/*
 * Sort the rows by their nodes, which are from `low` to `high`, into `order`. A node's rows then end at `ends[node]`.
 */
INLINE void sort_by_node(const int32_t *nodes, int64_t rows, int32_t low, int32_t high, int32_t *restrict order,
                         int32_t *restrict ends) {
    for (int32_t node = low; node <= high + 1; node++) ends[node] = 0;
    SCALAR for (int64_t row = 0; row < rows; row++) ends[nodes[row] + 1]++;
    for (int32_t node = low; node < high; node++) ends[node + 1] += ends[node];
    SCALAR for (int64_t row = 0; row < rows; row++) order[ends[nodes[row]]++] = (int32_t)row;
}

/*
 * Add each example's terms to the leaves that it has reached, and to their histograms.
 * `places` has each node's place in the plan.
 * One leaf is filled after the other, so that its histograms stay in the processor's cache.
 * `order` and `ends` are room for that.
 */
void PUBLIC(trees_add)(const int32_t *places, const int32_t *first_histogram, const Histogram *histograms,
                       const float *edges, const int32_t *scores, const int32_t *reached, const float *values,
                       const int64_t *terms, int32_t *order, int32_t *ends, int64_t *restrict by_leaf,
                       int64_t *restrict by_bin, int64_t trees, int64_t rows, int64_t features, int64_t outputs) {
    const int64_t width = 1 + 3 * outputs;
    for (int64_t tree = 0; tree < trees; tree++) {
        const int32_t *nodes = reached + tree * rows;
        int32_t low = INT32_MAX, high = -1;
        for (int64_t row = 0; row < rows; row++) {
            low = nodes[row] < low ? nodes[row] : low;
            high = nodes[row] > high ? nodes[row] : high;
        }
        sort_by_node(nodes, rows, low, high, order, ends);
        int32_t begin = 0;
        for (int32_t node = low; node <= high; node++)
            while (begin < ends[node]) {
                const int size = (int)least(ends[node] - begin, GROUP);
                const int64_t at = places[node];
                const Histogram *first = histograms + first_histogram[at], *end = histograms + first_histogram[at + 1];
                const int32_t *members = order + begin;
                int64_t *of_leaf = by_leaf + at * width;
                /* Constant sizes let the compiler unroll each case. */
                if (outputs == 1)
                    add_group(members, size, first, end, edges, values, features, terms, 4, scores + at, 1, of_leaf,
                              by_bin);
                else if (outputs == 2)
                    add_group(members, size, first, end, edges, values, features, terms, 7, scores + 2 * at, 2, of_leaf,
                              by_bin);
                else
                    add_group(members, size, first, end, edges, values, features, terms, width, scores + 3 * at, 3,
                              of_leaf, by_bin);
                begin += size;
            }
    }
}
