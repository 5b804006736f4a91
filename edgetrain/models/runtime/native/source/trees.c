/* Boosted trees (docs/adr/0076): the loops of federated/learners/trees/kernels.py. Python has checked all indices. */
#include <stdint.h>
#include "linkage.h"
#include "vectors.h"

/* Vector instructions that gather are slower here than single loads. */
#define SCALAR _Pragma("clang loop vectorize(disable)")

enum { WALKERS = 16, BLOCK = 256, GROUP = 32, GROUPS = 256 };

/* `rule` is 0 or 1 for the side of a missing number, or else the offset of the node's subset. */
typedef struct { int32_t feature; float threshold; int32_t left, rule; } Node;
typedef struct { int32_t feature, first_bin, last, is_category; } Histogram;
/* Examples of one leaf, which are compared with each edge at once. */
typedef struct { int32_t leaf, size, rows[GROUP]; } Group;
typedef int64_t Pair __attribute__((vector_size(16), aligned(8)));

/* Several examples walk together, so that the processor need not wait for each node. */
INLINE void walk(const Node *nodes, const uint8_t *subsets, int32_t root, const float *values, int64_t features, int count,
                 int is_plain, int32_t *restrict at) {
    for (int i = 0; i < count; i++) at[i] = root;
    for (int32_t moved = 1; moved;) {
        moved = 0;
        SCALAR for (int i = 0; i < count; i++) {
            const Node *node = nodes + at[i];
            const float value = values[i * features + node->feature];
            int32_t right = value > node->threshold;
            if (!is_plain) right = node->rule > 1 ? subsets[node->rule + (int64_t)value] : right | ((value != value) & node->rule);
            at[i] = node->left + right;
            moved |= nodes[at[i]].left ^ at[i];
        }
    }
}

/* Write the leaves [trees][rows] that the examples reach, and add their values to the scores. `is_plain`: no subsets or gaps. */
void PUBLIC(trees_walk)(const Node *nodes, const uint8_t *subsets, const float *leaf_values, const int32_t *roots, const float *values,
                        double *scores, int32_t *reached, int64_t trees, int64_t rows, int64_t features, int64_t outputs,
                        int64_t is_plain) {
    for (int64_t begin = 0; begin < rows; begin += BLOCK) {
        const int64_t end = begin + BLOCK < rows ? begin + BLOCK : rows;
        for (int64_t tree = 0; tree < trees; tree++) {
            int32_t *at = reached + tree * rows;
            for (int64_t row = begin; row < end; row += WALKERS) {
                const int count = end - row < WALKERS ? (int)(end - row) : WALKERS;
                if (is_plain && count == WALKERS) walk(nodes, subsets, roots[tree], values + row * features, features, WALKERS, 1, at + row);
                else walk(nodes, subsets, roots[tree], values + row * features, features, count, 0, at + row);
            }
            for (int64_t k = 0; k < outputs; k++)
                SCALAR for (int64_t row = begin; row < end; row++) scores[row * outputs + k] += leaf_values[at[row] * outputs + k];
        }
    }
}

/* Add a group to its leaf's histograms, for `count` scores. */
INLINE void fill(const Group *group, const Histogram *next, const Histogram *end, const float *restrict edges, const float *values,
                 int64_t features, const int64_t *terms, int64_t width, const int32_t *scores, int count, int64_t *restrict by_bin) {
    Pair pairs[GROUP][3];
    const float *rows[GROUP];
    const int size = group->size;
    SCALAR for (int i = 0; i < size; i++) {
        rows[i] = values + group->rows[i] * features;
        for (int k = 0; k < count; k++) pairs[i][k] = *(const Pair *)(terms + group->rows[i] * width + 1 + 3 * scores[k]);
    }
    for (; next < end; next++) {
        const Histogram one = *next;
        int32_t bins[GROUP];
        if (one.is_category)
            SCALAR for (int i = 0; i < size; i++) bins[i] = (int32_t)rows[i][one.feature];
        else {
            float column[GROUP] = {0};
            SCALAR for (int i = 0; i < size; i++) column[i] = rows[i][one.feature];
            vi above[GROUP / L] = {0}; /* NaN is above every edge */
            for (int edge = 0; edge < one.last; edge++)
                for (int i = 0; i < GROUP / L; i++) above[i] -= ~(V(column + i * L) <= edges[one.first_bin + edge]);
            __builtin_memcpy(bins, above, sizeof bins);
        }
        SCALAR for (int i = 0; i < size; i++) {
            int64_t *sums = by_bin + (int64_t)(one.first_bin + (bins[i] < one.last ? bins[i] : one.last)) * (1 + 2 * count);
            sums[0]++;
            for (int k = 0; k < count; k++) *(Pair *)(sums + 1 + 2 * k) += pairs[i][k];
        }
    }
}

/* Add each example's terms to the leaves that it has reached, and to their histograms. `places` has each node's place in the plan. */
void PUBLIC(trees_add)(const int32_t *places, const int32_t *first_histogram, const Histogram *histograms, const float *edges,
                       const int32_t *scores, const int32_t *reached, const float *values, const int64_t *terms,
                       int64_t *restrict by_leaf, int64_t *restrict by_bin, int64_t trees, int64_t rows, int64_t features,
                       int64_t outputs) {
    const int64_t width = 1 + 3 * outputs;
    Group groups[GROUPS];
    for (int i = 0; i < GROUPS; i++) groups[i].size = 0;
    for (int64_t tree = 0; tree < trees; tree++)
        for (int64_t row = 0; row < rows + GROUPS; row++) { /* the steps after the last row empty each group */
            const int32_t leaf = row < rows ? places[reached[tree * rows + row]] : -1;
            Group *group = groups + (row < rows ? leaf % GROUPS : row - rows);
            if (group->size && (group->size == GROUP || group->leaf != leaf)) {
                const int64_t at = group->leaf;
                const Histogram *first = histograms + first_histogram[at], *end = histograms + first_histogram[at + 1];
                for (int64_t k = 0; k < width; k++)
                    SCALAR for (int i = 0; i < group->size; i++) by_leaf[at * width + k] += terms[group->rows[i] * width + k];
                if (outputs == 1) fill(group, first, end, edges, values, features, terms, width, scores + at, 1, by_bin);
                else if (outputs == 2) fill(group, first, end, edges, values, features, terms, width, scores + 2 * at, 2, by_bin);
                else fill(group, first, end, edges, values, features, terms, width, scores + 3 * at, 3, by_bin);
                group->size = 0;
            }
            if (row < rows) group->leaf = leaf, group->rows[group->size++] = (int32_t)row;
        }
}
