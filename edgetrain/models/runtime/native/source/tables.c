/* Steps whose result is looked up: rows of an embedding, a weight that is the same for every example, and constants. */
#include "network.h"
#include "operators.h"
#include "pieces.h"
#include "room.h"
#include "updates.h"
#include "vectors.h"

static void lay(const Network *net, const Node *node, Rooms *rooms) {
    floats(&rooms->shared, net->about.weights[node->step.weight].size);
}

/* Return the row for an id, or -1. As in Keras, it is rounded towards zero, and a negative one counts from the end. */
static long row_of(float id, long rows) {
    return id > -1.0 - rows && (double)id < rows ? (long)id + ((long)id < 0) * rows : -1;
}

static void look_up(const Pass *pass, Piece piece) {
    const Node *node = pass->node;
    const Weight *table = &pass->net->about.weights[node->step.weight];
    const long C = node->step.out.channels, rows = table->size / C;
    EACH_ITEM(i, piece) {
        const long row = row_of(node->from[0]->result[i], rows);
        if (row < 0) pass->net->has_unknown_id = 1;
        copy(node->result + i * C, table->values + most(row, 0) * C, C, 0);
    }
}

static void embedding_forward(Network *net, Node *node, int batch) {
    const long ids = batch * node->from[0]->size;
    split(&(Pass){.net = net, .node = node}, look_up, ids, pieces_for(net, ids, node->step.out.channels));
}

/* A piece is rows of the table. Plain SGD changes only those that were used. */
static void give_to_rows(const Pass *pass, Piece piece) {
    const Network *net = pass->net;
    const Node *node = pass->node;
    const long C = node->step.out.channels, size = net->about.weights[node->step.weight].size, rows = size / C,
               ids = *(const long *)pass->more;
    const Due direct = destination(net, node->step.weight);
    float *change = cleared(direct.at ? direct : (Due){floats(&(Room){net->shared.base, 0}, size), 0}, piece.first * C,
                            piece.count * C);
    for (long i = 0; i < ids; i++) {
        const long row = most(row_of(node->from[0]->result[i], rows), 0);
        if (row >= piece.first && row < piece.first + piece.count) copy(change + row * C, node->due + i * C, C, 1);
    }
    if (!direct.at) commit(net, node->step.weight, piece.first * C, piece.count * C, change + piece.first * C);
}

/* Each piece reads all ids, and no sum crosses pieces: so there are no more of them than threads. */
static void embedding_backward(Network *net, Node *node, int batch) {
    const long C = node->step.out.channels, rows = net->about.weights[node->step.weight].size / C,
               ids = batch * node->from[0]->size;
    const long pieces =
        pieces_of(net, rows, (double)NUMBER * C * (destination(net, node->step.weight).add ? ids : ids + rows), 0);
    cleared_due(node->from[0], batch); /* ids have no gradient */
    split(&(Pass){.net = net, .node = node, .more = &ids}, give_to_rows, rows, least(pieces, net->about.threads));
}

const Operator embedding_operator = {lay, embedding_forward, embedding_backward, 0};

static void repeat_parameter(const Pass *pass, Piece piece) {
    const Node *node = pass->node;
    EACH_ITEM(b, piece) copy(node->result + b * node->size, values_of(pass->net, node->step.weight), node->size, 0);
}

static void parameter_forward(Network *net, Node *node, int batch) {
    split_examples(&(Pass){.net = net, .node = node}, repeat_parameter, batch);
}

/* The examples' gradients are the terms of the weight's. */
static void parameter_backward(Network *net, Node *node, int batch) {
    commit_terms(&(Pass){.net = net, .node = node}, node->step.weight, (Terms){node->due, node->size, node->size, 0},
                 batch);
}

const Operator parameter_operator = {0, parameter_forward, parameter_backward, 0};

/* Python writes a constant's result once. */
const Operator constant_operator = {0, 0, 0, 0};
