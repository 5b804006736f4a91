/* Steps whose result is looked up: rows of an embedding, a weight that is the same for every example, and constants. */
#include <string.h>
#include "network.h"
#include "operators.h"
#include "room.h"
#include "updates.h"
#include "vectors.h"

static void lay(const Network *net, const Node *node, Rooms *rooms) {
    floats(&rooms->local, net->about.weights[node->step.weight].size);
}

/* Return the row for an id, or -1. As in Keras, it is rounded towards zero, and a negative one counts from the end. */
static long row_of(float id, long rows) { return id > -1.0 - rows && (double)id < rows ? (long)id + ((long)id < 0) * rows : -1; }

static void embedding_forward(Network *net, Node *node, int batch) {
    const Weight *table = &net->about.weights[node->step.weight];
    const long C = node->step.out.channels, rows = table->size / C;
    for (long i = 0; i < batch * node->from[0]->size; i++) {
        const long row = row_of(node->from[0]->result[i], rows);
        net->has_unknown_id |= row < 0;
        copy(node->result + i * C, table->values + most(row, 0) * C, C, 0);
    }
}

/* Plain SGD changes only the rows that were used. */
static void embedding_backward(Network *net, Node *node, int batch) {
    const long C = node->step.out.channels, size = net->about.weights[node->step.weight].size, rows = size / C;
    const Due direct = destination(net, node->step.weight);
    float *change = direct.at ? direct.at : floats(&(Room){net->local[0].base, 0}, size);
    cleared_due(node->from[0], batch); /* ids have no gradient */
    if (!direct.add) memset(change, 0, 4 * size);
    for (long i = 0; i < batch * node->from[0]->size; i++) copy(change + most(row_of(node->from[0]->result[i], rows), 0) * C, node->due + i * C, C, 1);
    if (!direct.at) commit(net, node->step.weight, 0, size, change);
}

const Operator embedding_operator = {lay, embedding_forward, embedding_backward, 0};

static void parameter_forward(Network *net, Node *node, int batch) {
    for (long b = 0; b < batch; b++) copy(node->result + b * node->size, values_of(net, node->step.weight), node->size, 0);
}

static void parameter_backward(Network *net, Node *node, int batch) {
    for (long b = 1; b < batch; b++) copy(node->due, node->due + b * node->size, node->size, 1);
    commit(net, node->step.weight, 0, node->size, node->due);
}

const Operator parameter_operator = {0, parameter_forward, parameter_backward, 0};

/* Python writes a constant's result once. */
const Operator constant_operator = {0, 0, 0, 0};
