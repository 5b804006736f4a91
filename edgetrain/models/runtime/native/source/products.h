/* The matrix product behind convolutions, dense layers and attention. */
#ifndef EDGETRAIN_PRODUCTS
#define EDGETRAIN_PRODUCTS

#include <stdint.h>
#include "linkage.h"

/*
 * The offset of index i is at[i], or without a table i * step. With tables, a convolution needs no copy of its windows.
 */
typedef struct { long step; const int32_t *at; } Axis;

/* c[m][n] = bias[n] + sum over k of a[m][k] b[k][n], or with `add` c[m][n] += that sum. Rows of c may then overlap. */
typedef struct {
    long rows, columns, depth;
    const float *a;
    Axis a_rows, a_depth;
    const float *b;
    long b_step;
    int b_turned;                               /* b is stored as [n][k] */
    float *c;
    Axis c_rows;
    const float *bias;                          /* or 0 */
    int add;
    int b_packed;                               /* `pack` has written b */
} Product;

/* Rows and columns of a product's result. `left` and `right` are multiples of `panel_columns`, or its end. */
typedef struct { long top, bottom, left, right; } Region;
long panel_columns(const Product *product) LINKED(panel_columns);

/*
 * Compute a region of a product. A row's result depends neither on the region nor on the other rows, or on their
 * number. Meanwhile `count` floats from `ahead` on are fetched into the second-level cache, for the next product.
 */
void multiply_region(const Product *product, Region region, const float *ahead, long count) LINKED(multiply_region);
static inline void multiply_fetching(const Product *product, const float *ahead, long count) {
    multiply_region(product, (Region){0, product->rows, 0, product->columns}, ahead, count);
}
static inline void multiply(const Product *product) { multiply_fetching(product, product->b, 0); }
/*
 * Write a product's b to `padded(columns) * padded(depth)` floats, in the order in which it is read.
 * That pays if many products use it.
 */
void pack(const Product *product, float *to) LINKED(pack);
/*
 * Write to[n][k] = from[k][n].
 * The rows of `to` are filled to whole vectors, and their number is rounded up to a multiple of L.
 */
void turn(float *to, long to_step, const float *from, long from_step, long rows, long columns) LINKED(turn);

#endif
