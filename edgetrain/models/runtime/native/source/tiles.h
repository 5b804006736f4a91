/*
 * The transforms of minimal filtering (S. Winograd, "Arithmetic Complexity of Computations", 1980; A.
 * Lavin, S. Gray, "Fast Algorithms for Convolutional Neural Networks", 2016), for a kernel of R x R and tiles of T x T,
 * each of which gives T + 1 - R results per row.
 */
#ifndef EDGETRAIN_TILES
#define EDGETRAIN_TILES

#include "linkage.h"
#include "network.h"

/*
 * Transformed numbers, [T T][row][column]: rows are `row` floats apart, and elements `apart`.
 * Rows are filled to whole vectors.
 */
typedef struct { float *at; long row, apart; } Transformed;
/* A block of a kernel, [R R][rows][columns]. */
typedef struct { float *at; long rows, columns, row, apart; } Filters;
/*
 * `count` tiles from `first` on, of packed images with `down` x `right` tiles each.
 * The first tile begins `top` and `left` before an image.
 * Only the first `channels` of each pixel are used.
 */
typedef struct { Shape shape; long top, left, down, right, first, count, channels; } Tiles;

typedef struct {
    int kernel, tile;
    void (*filters_up)(Filters w, Transformed u);
    void (*filters_down)(Transformed u, Filters w, int add);
    void (*images_up)(const Tiles *tiles, const float *x, Transformed v);
    void (*images_down)(const Tiles *tiles, Transformed v, float *dx); /* adds, because tiles overlap */
    void (*sums_down)(const Tiles *tiles, Transformed m, const float *bias, float *y);
    void (*sums_up)(const Tiles *tiles, const float *d, Transformed m);
} Method;

enum { METHOD_COUNT = 3 };
extern const Method METHODS[METHOD_COUNT] LINKED(METHODS);

#endif
