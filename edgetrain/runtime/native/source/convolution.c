/* Convolutions with any kernel, stride, dilation and padding, as matrix products: a row for each pixel of a group of examples, and a
   column for each element of the kernel. Two tables of offsets take the place of that matrix. */
#include <stdint.h>
#include <string.h>
#include "frames.h"
#include "network.h"
#include "operators.h"
#include "products.h"
#include "results.h"
#include "room.h"
#include "updates.h"
#include "vectors.h"

/* Rows of a product. A large kernel is read for each group, so its groups are larger. */
enum { ROWS = 256, LARGE_KERNEL = 32768, ROWS_OF_LARGE = 768 };

typedef struct {
    long group, depth, image;                   /* examples at once; numbers in a window, and in an image with its border */
    Frame frame;
    float *framed, *back;                       /* the images with their borders, and their gradient; 0 if they need no border */
    float *change;
    int32_t *windows, *elements;                /* offsets of each window, and of each number in a window */
    Results results;
} Work;

static Work work_in(const Network *net, const Node *node, Room *own, Room *scratch) {
    const Step *s = &node->step;
    const Window k = s->window;
    const long height = (s->computed.height - 1l) * k.down + (k.height - 1l) * k.apart_down + 1;
    const long width = (s->computed.width - 1l) * k.right + (k.width - 1l) * k.apart_right + 1;
    const int has_border = k.top || k.left || height > s->in.height || width > s->in.width;
    Work w = {.depth = (long)k.height * k.width * s->in.channels, .frame = {s->in, s->in.height, s->in.width, 1, 1, k.top, k.left}};
    if (has_border) w.frame.height = height, w.frame.width = width;
    w.image = frame_size(&w.frame);
    const long rows = w.depth * s->computed.channels > LARGE_KERNEL ? ROWS_OF_LARGE : ROWS;
    w.group = least(net->about.batch, most(1, rows / pixels_of(s->computed)));
    if (has_border) w.framed = floats(scratch, w.group * w.image), w.back = floats(scratch, w.group * w.image);
    w.change = floats(scratch, w.depth * s->computed.channels);
    w.windows = take(scratch, 4 * w.group * pixels_of(s->computed));
    w.elements = take(scratch, 4 * w.depth);
    w.results = results_in(net, node, w.group, own, scratch);
    return w;
}

static void lay(const Network *net, const Node *node, Rooms *rooms) { work_in(net, node, &rooms->own, &rooms->local); }

/* Return the memory of a pass, with its tables and its borders of zeros. */
static Work prepared(const Network *net, const Node *node, int batch) {
    const Work w = work_in(net, node, &(Room){node->own.base, 0}, &(Room){net->local[0].base, 0});
    const Step *s = &node->step;
    const Window k = s->window;
    const long C = s->in.channels, pitch = w.frame.width * C, group = least(w.group, batch);
    int32_t *window = w.windows, *element = w.elements;
    for (long b = 0; b < group; b++) for (long y = 0; y < s->computed.height; y++) for (long x = 0; x < s->computed.width; x++)
        *window++ = (int32_t)(b * w.image + y * k.down * pitch + x * k.right * C);
    for (long i = 0; i < k.height; i++) for (long j = 0; j < k.width; j++) for (long c = 0; c < C; c++)
        *element++ = (int32_t)(i * k.apart_down * pitch + j * k.apart_right * C + c);
    if (w.framed) memset(w.framed, 0, 4 * group * w.image);
    return w;
}

/* Return examples of the source, with their borders. */
static const float *images(const Node *node, const Work *w, long first, long count) {
    const Node *source = node->from[0];
    if (!w->framed) return source->result + first * source->size;
    for (long b = 0; b < count; b++) enframe(&w->frame, source->result + (first + b) * source->size, w->framed + b * w->image);
    return w->framed;
}

static void forward(Network *net, Node *node, int batch) {
    const Step *s = &node->step;
    const Work w = prepared(net, node, batch);
    const long N = s->computed.channels;
    for (long first = 0; first < batch; first += w.group) {
        const long count = least(w.group, batch - first);
        multiply(&(Product){count * pixels_of(s->computed), N, w.depth, images(node, &w, first, count), {0, w.windows}, {0, w.elements},
                            values_of(net, s->weight), N, 0, sums_for(node, &w.results, first), {N, 0}, values_of(net, s->bias), 0});
        finish(net, node, &w.results, first, count);
    }
}

/* Give the gradient d of `count` examples' sums to their images. Each run of a window that is contiguous in the image is one product. */
static void give_to_images(const Network *net, const Step *s, const Work *w, const float *d, long count, Due dx) {
    const long C = s->in.channels, N = s->computed.channels, run = s->window.apart_right == 1 ? s->window.width * C : C;
    const int is_pointwise = w->depth == C && !w->back && pixels_of(s->computed) == pixels_of(s->in);
    float *to = w->back ? w->back : dx.at;
    if (w->back || !(dx.add || is_pointwise)) memset(to, 0, 4 * count * w->image);
    for (long k = 0; k < w->depth; k += run)
        multiply(&(Product){count * pixels_of(s->computed), run, N, d, {N, 0}, {1, 0}, values_of(net, s->weight) + k * N, N, 1,
                            to + w->elements[k], {0, w->windows}, 0, dx.add || !is_pointwise});
    for (long b = 0; w->back && b < count; b++) unframe(&w->frame, w->back + b * w->image, dx.at + b * size_of(s->in), dx.add);
}

static void backward(Network *net, Node *node, int batch) {
    const Step *s = &node->step;
    const Work w = prepared(net, node, batch);
    const long N = s->computed.channels;
    const Due dx = claim(node->from[0]);
    for (long first = 0; first < batch; first += w.group) {
        const long count = least(w.group, batch - first);
        const float *d = gradient_of_sums(net, node, &w.results, first, count);
        multiply(&(Product){w.depth, N, count * pixels_of(s->computed), images(node, &w, first, count), {0, w.elements}, {0, w.windows},
                            d, N, 0, w.change, {N, 0}, 0, first > 0});
        if (dx.at) give_to_images(net, s, &w, d, count, (Due){dx.at + first * size_of(s->in), dx.add});
    }
    commit(net, s->weight, 0, w.depth * N, w.change);
    commit_bias(net, node, &w.results);
}

const Operator convolution_operator = {lay, forward, backward, 0};
