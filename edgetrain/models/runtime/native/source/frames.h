/*
 * An image with a border of zeros. With strides, the frame has one plane for each phase:
 * plane (i, j) has the rows i, i + down, ... and the columns j, j + right, ...
 * of the bordered image, so that a kernel's element meets neighbouring pixels of one plane.
 */
#ifndef EDGETRAIN_FRAMES
#define EDGETRAIN_FRAMES

#include "linkage.h"
#include "network.h"

/* `height` and `width` are a plane's, and may leave out the image's last rows and columns. */
typedef struct { Shape image; long height, width, down, right, top, left; } Frame;

static inline long plane_size(const Frame *f) { return f->height * f->width * f->image.channels; }
static inline long frame_size(const Frame *f) { return plane_size(f) * f->down * f->right; }

/* Copy an image into a frame, whose border stays as it is. */
void enframe(const Frame *f, const float *image, float *framed) LINKED(enframe);
/* Copy an image out of a frame, or with `add` add it. Pixels that the frame leaves out count as zeros. */
void unframe(const Frame *f, const float *framed, float *image, int add) LINKED(unframe);

#endif
