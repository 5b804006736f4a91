/*
 * Convolutions with any kernel, stride, dilation and padding, as matrix products: a row for each pixel of a group of
 * examples, and a column for each element of the kernel. Two tables of offsets take the place of that matrix.
 *
 * A piece is some examples, and has a gradient of the kernel of its own.
 * With a large kernel or few pixels that would cost too much:
 * then the threads share each product of a group.
 */
#include <stdint.h>
#include <string.h>
#include "frames.h"
#include "network.h"
#include "operators.h"
#include "pieces.h"
#include "products.h"
#include "results.h"
#include "room.h"
#include "updates.h"
#include "vectors.h"

/* Rows of a product, and the fewest of a piece. A large kernel is read for each group, so its groups are larger. */
enum { ROWS = 256, FEWEST_ROWS = 128, LARGE_KERNEL = 32768, ROWS_OF_LARGE = 768 };

typedef struct {
    /* Examples at once; numbers in a window, and in an image with its border. */
    long group, depth, image;
    Frame frame;
    /* The images with their borders, and their gradient; 0 if they need no border. */
    float *framed, *back;
    Terms change;
    int32_t *windows, *elements;                /* offsets of each window, and of each number in a window */
    Results results;
} Work;

static long depth_of(const Step *s) { return (long)s->window.height * s->window.width * s->in.channels; }
static int is_large(const Step *s) { return depth_of(s) * s->computed.channels > LARGE_KERNEL; }
static int shares_products(const Network *net, const Step *s) {
    return is_large(s) || net->about.batch < 4 || net->about.batch * pixels_of(s->computed) < 4 * FEWEST_ROWS;
}

static long pieces_in(const Network *net, const Step *s, int batch) {
    const double row = (double)(depth_of(s) + NUMBER) * s->computed.channels + NUMBER * s->in.channels;
    return shares_products(net, s) ? 1 : pieces_of(net, batch, row * batch * pixels_of(s->computed), row * FEWEST_ROWS);
}

static Work work_in(const Network *net, const Node *node, Rooms *rooms) {
    const Step *s = &node->step;
    const Window k = s->window;
    const long height = (s->computed.height - 1l) * k.down + (k.height - 1l) * k.apart_down + 1;
    const long width = (s->computed.width - 1l) * k.right + (k.width - 1l) * k.apart_right + 1;
    const int has_border = k.top || k.left || height > s->in.height || width > s->in.width;
    Room *scratch = shares_products(net, s) ? &rooms->shared : &rooms->local;
    Work w = {.depth = depth_of(s), .frame = {s->in, s->in.height, s->in.width, 1, 1, k.top, k.left}};
    if (has_border) w.frame.height = height, w.frame.width = width;
    w.image = frame_size(&w.frame);
    w.group =
        least(net->about.batch, most(1, (shares_products(net, s) ? ROWS_OF_LARGE : ROWS) / pixels_of(s->computed)));
    w.results = shares_products(net, s) ? batch_results_in(net, node, rooms) : results_in(net, node, w.group, rooms);
    if (has_border) w.framed = floats(scratch, w.group * w.image), w.back = floats(scratch, w.group * w.image);
    w.change = terms_in(net, &rooms->shared, w.depth * s->computed.channels, pieces_in(net, s, net->about.batch));
    w.windows = take(scratch, 4 * w.group * pixels_of(s->computed));
    w.elements = take(scratch, 4 * w.depth);
    return w;
}

static void lay(const Network *net, const Node *node, Rooms *rooms) { work_in(net, node, rooms); }

/* Return a thread's memory. For its first piece, write the tables and the borders of zeros. */
static Work prepared(const Pass *pass, Piece piece, int batch) {
    const Work w = work_in(pass->net, pass->node, ROOMS(pass->net, pass->node, piece.thread));
    const Step *s = &pass->node->step;
    const Window k = s->window;
    const long C = s->in.channels, pitch = w.frame.width * C,
               group = least(w.group, parts_of(batch, pieces_in(pass->net, s, batch)));
    int32_t *window = w.windows, *element = w.elements;
    if (!piece.is_new) return w;
    for (long b = 0; b < group; b++)
        for (long y = 0; y < s->computed.height; y++)
            for (long x = 0; x < s->computed.width; x++)
                *window++ = (int32_t)(b * w.image + y * k.down * pitch + x * k.right * C);
    for (long i = 0; i < k.height; i++) for (long j = 0; j < k.width; j++) for (long c = 0; c < C; c++)
        *element++ = (int32_t)(i * k.apart_down * pitch + j * k.apart_right * C + c);
    if (w.framed) memset(w.framed, 0, 4 * group * w.image);
    return w;
}

/* `count` examples from `first` on. `team` is the pass whose threads share their work, or 0 within a piece. */
typedef struct { const Work *work; const Pass *team; long first, count; } Group;

/* Call `part` for the group's examples. */
static void each_image(const Pass *pass, const Group *g, Part *part) {
    const Pass inner = {pass->net, pass->node, {pass->dx[0]}, g};
    split(&inner, part, g->count, g->team ? pieces_for(pass->net, g->count, g->work->image) : 1);
}

static void product(const Pass *team, const Product *p) {
    if (team) multiply_split(team, p);
    else multiply(p);
}

static void frame_images(const Pass *pass, Piece piece) {
    const Group *g = pass->more;
    const Node *source = pass->node->from[0];
    EACH_ITEM(b, piece)
        enframe(&g->work->frame, source->result + (g->first + b) * source->size, g->work->framed + b * g->work->image);
}

/* Return the group's examples of the source, with their borders. */
static const float *images(const Pass *pass, const Group *g) {
    const Node *source = pass->node->from[0];
    if (!g->work->framed) return source->result + g->first * source->size;
    each_image(pass, g, frame_images);
    return g->work->framed;
}

static void sum_group(const Pass *pass, const Group *g, float *sums) {
    const Step *s = &pass->node->step;
    const Work *w = g->work;
    const long N = s->computed.channels;
    product(g->team, &(Product){g->count * pixels_of(s->computed),
                                N,
                                w->depth,
                                images(pass, g),
                                {0, w->windows},
                                {0, w->elements},
                                values_of(pass->net, s->weight),
                                N,
                                0,
                                sums,
                                {N, 0},
                                values_of(pass->net, s->bias),
                                0});
}

static void forward_examples(const Pass *pass, Piece piece) {
    const Work w = prepared(pass, piece, *(const int *)pass->more);
    EACH_GROUP(piece, w.group) {
        sum_group(pass, &(Group){&w, 0, first, count}, sums_for(pass->node, &w.results, first));
        finish(pass->net, pass->node, &w.results, piece, first, count);
    }
}

static void forward(Network *net, Node *node, int batch) {
    const Step *s = &node->step;
    const Pass pass = {.net = net, .node = node, .more = &batch};
    if (!shares_products(net, s)) { split(&pass, forward_examples, batch, pieces_in(net, s, batch)); return; }
    const Work w = prepared(&pass, whole(batch), batch);
    EACH_GROUP(whole(batch), w.group)
        sum_group(&pass, &(Group){&w, &pass, first, count},
                  sums_for(node, &w.results, 0) + first * size_of(s->computed));
    finish_batch(&pass, batch);
}

/* Return where the products add the gradient of the group's images. */
static float *images_due(const Pass *pass, const Group *g) {
    return g->work->back ? g->work->back : pass->dx[0].at + g->first * g->work->image;
}

static void clear_images(const Pass *pass, Piece piece) {
    const Group *g = pass->more;
    memset(images_due(pass, g) + piece.first * g->work->image, 0, 4 * piece.count * g->work->image);
}

static void unframe_images(const Pass *pass, Piece piece) {
    const Group *g = pass->more;
    const Work *w = g->work;
    EACH_ITEM(b, piece)
        unframe(&w->frame, w->back + b * w->image, pass->dx[0].at + (g->first + b) * size_of(w->frame.image),
                pass->dx[0].add);
}

/*
 * Give the gradient d of the group's sums to its images.
 * Each run of a window that is contiguous in the image is one product.
 * Threads can share only those whose rows do not overlap, so for them a run is one pixel, if that fills the tiles.
 */
static void give_to_images(const Pass *pass, const Group *g, const float *d) {
    const Step *s = &pass->node->step;
    const Work *w = g->work;
    const long C = s->in.channels, N = s->computed.channels;
    const long run = s->window.apart_right > 1 || (g->team && C >= 4 * L) ? C : s->window.width * C;
    const int is_pointwise = w->depth == C && !w->back && pixels_of(s->computed) == pixels_of(s->in),
              add = pass->dx[0].add;
    if (w->back || !(add || is_pointwise)) each_image(pass, g, clear_images);
    for (long k = 0; k < w->depth; k += run)
        product(run == C ? g->team : 0, &(Product){g->count * pixels_of(s->computed),
                                                   run,
                                                   N,
                                                   d,
                                                   {N, 0},
                                                   {1, 0},
                                                   values_of(pass->net, s->weight) + k * N,
                                                   N,
                                                   1,
                                                   images_due(pass, g) + w->elements[k],
                                                   {0, w->windows},
                                                   0,
                                                   add || !is_pointwise});
    if (w->back) each_image(pass, g, unframe_images);
}

/* Give the gradient d of the group's sums to its images, and to its piece's gradient of the kernel. */
static void give_group(const Pass *pass, Piece piece, const Group *g, const float *d) {
    const Step *s = &pass->node->step;
    const Work *w = g->work;
    const long N = s->computed.channels;
    product(g->team, &(Product){w->depth,
                                N,
                                g->count * pixels_of(s->computed),
                                images(pass, g),
                                {0, w->elements},
                                {0, w->windows},
                                d,
                                N,
                                0,
                                term_of(w->change, piece),
                                {N, 0},
                                0,
                                g->first > piece.first});
    if (pass->dx[0].at) give_to_images(pass, g, d);
}

static void backward_examples(const Pass *pass, Piece piece) {
    const Work w = prepared(pass, piece, *(const int *)pass->more);
    EACH_GROUP(piece, w.group)
        give_group(pass, piece, &(Group){&w, 0, first, count},
                   gradient_of_sums(pass->net, pass->node, &w.results, piece, first, count));
    close_term(w.change, piece);
}

static void backward(Network *net, Node *node, int batch) {
    const Step *s = &node->step;
    const Pass pass = {net, node, {claim(node->from[0])}, &batch};
    const Work w = work_in(net, node, ROOMS(net, node, 0));
    const long pieces = pieces_in(net, s, batch);
    if (shares_products(net, s)) {
        const float *d = gradient_of_batch(&pass, batch, 1);
        prepared(&pass, whole(batch), batch);
        EACH_GROUP(whole(batch), w.group)
            give_group(&pass, whole(batch), &(Group){&w, &pass, first, count}, d + first * size_of(s->computed));
    } else {
        split(&pass, backward_examples, batch, pieces);
        commit_bias(&pass, &w.results, pieces);
    }
    commit_terms(&pass, s->weight, w.change, pieces);
}

const Operator convolution_operator = {lay, forward, backward, 0};
