/* Lay out a network in memory that Python provides. `layout.py` has checked its steps. */
#include "network.h"
#include <stdint.h>
#include <stdlib.h>
#include "activations.h"
#include "detection.h"
#include "linkage.h"
#include "operators.h"
#include "room.h"
#include "vectors.h"

static const Operator *const OPERATORS[] = {
    [CONVOLUTION] = &convolution_operator,
    [DEPTHWISE] = &depthwise_operator,
    [DENSE] = &dense_operator,
    [MAX_POOLING] = &pooling_operator,
    [AVERAGE_POOLING] = &pooling_operator,
    [ACTIVATION] = &single_operator,
    [RESCALING] = &single_operator,
    [UPSAMPLING] = &upsampling_operator,
    [ADD] = &combining_operator,
    [MULTIPLY] = &combining_operator,
    [CONCATENATE] = &concatenate_operator,
    [CROP] = &crop_operator,
    [DROPOUT] = &dropout_operator,
    [BATCH_NORMALIZATION] = &batch_norm_operator,
    [GROUP_NORMALIZATION] = &group_norm_operator,
    [LAYER_NORMALIZATION] = &layer_norm_operator,
    [ATTENTION] = &attention_operator,
    [EMBEDDING] = &embedding_operator,
    [PARAMETER] = &parameter_operator,
    [CONSTANT] = &constant_operator,
    [RECURRENT] = &recurrent_operator,
};

#define EACH_NODE for (Node *node = net->nodes + 1; node <= net->nodes + net->about.step_count; node++)

/*
 * Connect the nodes, and let a layer with weights share its passes with a batch normalisation that is its only reader.
 */
static void connect(Network *net) {
    net->nodes[0].size = net->about.input_size;
    EACH_NODE {
        const Step *s = &net->about.steps[node - net->nodes - 1];
        node->step = *s, node->size = size_of(s->out), node->learns = s->weight >= 0 || s->bias >= 0;
        node->operator =
            s->operator == CONVOLUTION && is_tiled(s, net->about.batch) ? &winograd_operator : OPERATORS[s->operator];
        for (int k = 0; k < s->source_count; k++) {
            node->from[k] = net->nodes + s->sources[k];
            node->from[k]->readers++;
            node->learns |= node->from[k]->learns;
        }
    }
    EACH_NODE {
        Node *source = node->from[0];
        if (node->step.operator == BATCH_NORMALIZATION && source != net->nodes && source->readers == 1 &&
            source->step.operator <= DENSE)
            source->normalization = node;
    }
}

/* Return the lowest slot, from 1 on, that is neither the node's nor that of an earlier one. */
static int free_slot(const Network *net, const Node *node) {
    int slot = 1;
    for (const Node *other = node; other > net->nodes;) {
        if (other->slot == slot) slot++, other = node;
        else other--;
    }
    return slot;
}

/*
 * Give each gradient a slot, and return their number. A gradient is needed only from its last reader to its own step.
 */
static int share_slots(Network *net) {
    int count = net->nodes[net->about.step_count].slot = 1;
    for (Node *node = net->nodes + net->about.step_count; node > net->nodes; node--)
        for (int k = 0; k < node->step.source_count; k++) {
            Node *source = node->from[k];
            if (!source->learns || source->slot) continue;
            source->slot = !k && node->operator->in_place && source->readers == 1 ? node->slot : free_slot(net, node);
            count = (int)most(count, source->slot);
        }
    return count;
}

/*
 * Set all pointers of `net` to places in `room`; return the number of bytes needed.
 * A copy shares what Python writes with its `original`.
 */
static int64_t lay(Network *net, const Network *original, Room room) {
    const Description *about = &net->about;
    const int64_t batch = about->batch;
    Room local = {0, 0};
    long most_shared = 0, most_local = 0;
    connect(net);
    net->nodes[0].result = original ? original->nodes[0].result : floats(&room, about->input_size * batch);
    net->labels = original ? original->labels : floats(&room, about->label_size * batch);
    net->factors = original ? original->factors : floats(&room, about->factor_size * batch);
    net->noise = original ? original->noise : floats(&room, about->noise_size);
    for (Weight *w = about->weights; !original && w < about->weights + about->weight_count; w++)
        w->values = floats(&room, w->size);
    for (Weight *w = about->weights; w < about->weights + about->weight_count; w++)
        w->gradient = floats(&room, w->size);
    EACH_NODE {
        Rooms rooms = {{0, 0}, {0, 0}, {0, 0}};
        node->result = original && node->step.operator == CONSTANT ? original->nodes[node - net->nodes].result
                                                                   : floats(&room, node->size * batch);
        if (is_curved(&node->step)) node->slopes = floats(&room, node->size * batch);
        if (node->operator->lay) node->operator->lay(net, node, &rooms);
        node->own.base = (uintptr_t)take(&room, (int64_t)rooms.own.used);
        most_shared = most(most_shared, (long)rooms.shared.used), most_local = most(most_local, (long)rooms.local.used);
    }
    for (int slot = share_slots(net); slot; slot--) {
        int64_t largest = 0;
        EACH_NODE if (node->slot == slot) largest = most(largest, node->size);
        float *due = floats(&room, largest * batch);
        EACH_NODE if (node->slot == slot) node->due = due;
    }
    if (about->loss >= CENTRES) lay_detection(net->nodes[about->step_count].step.out, &local);
    net->shared.base = (uintptr_t)take(&room, most_shared);
    for (int i = 0; i < about->threads; i++)
        net->local[i].base = (uintptr_t)take(&room, most(most_local, (long)local.used));
    return (int64_t)room.used;
}

static int64_t head_bytes(const Description *about) {
    return parts_of(sizeof(Network) + (about->step_count + 1) * sizeof(Node), 64) * 64;
}

/* Create the structures in `head`, which has only zeros, and lay out the arrays from `base` on. */
static int64_t make(void *head, uintptr_t base, const Description *about) {
    Network *net = head;
    net->about = *about;
    net->nodes = (Node *)(net + 1);
    return lay(net, 0, (Room){base, (uintptr_t)head_bytes(about)});
}

/* The same for a copy of a network, whose head also has its weights' structures. */
static int64_t make_copy(void *head, uintptr_t base, const Network *original) {
    const long weight_bytes = original->about.weight_count * sizeof(Weight);
    Network *net = head;
    Room room = {base, (uintptr_t)(head_bytes(&original->about) + parts_of(weight_bytes, 64) * 64)};
    long numbers = 0;
    net->about = original->about, net->about.batch = net->about.threads = 1;
    net->about.weights = memcpy((char *)head + head_bytes(&net->about), original->about.weights, weight_bytes);
    net->nodes = (Node *)(net + 1);
    for (int i = 0; i < net->about.weight_count; i++) numbers += net->about.weights[i].size;
    net->clipped = take(&room, 4 * numbers);
    return lay(net, original, room);
}

/* Return a number that changes with the shared structures, and must be equal in C and Python. */
int64_t PUBLIC(network_format)(void) {
    return ((sizeof(Step) * 1000 + sizeof(Weight)) * 1000 + sizeof(Rule)) * 1000 + sizeof(Description);
}

/* Return the number of bytes that a network needs; 0 if there is not enough memory. */
int64_t PUBLIC(network_bytes)(const Description *about) {
    void *head = calloc(1, head_bytes(about));
    const int64_t bytes = head ? make(head, 0, about) : 0;
    free(head);
    return bytes;
}

/*
 * Create a network in `memory`, which must have `network_bytes` zeros and be aligned to 64. Write the addresses that
 * Python needs: of the labels, their weights and the random numbers, then of the input and of each step's result.
 */
void PUBLIC(network_make)(void *memory, const Description *about, float **addresses) {
    const Network *net = memory;
    make(memory, (uintptr_t)memory, about);
    *addresses++ = net->labels, *addresses++ = net->factors, *addresses++ = net->noise;
    for (int i = 0; i <= about->step_count; i++) *addresses++ = net->nodes[i].result;
}

/* Return the number of bytes that a copy of a network needs; 0 if there is not enough memory. */
int64_t PUBLIC(network_copy_bytes)(const Network *net) {
    void *head = calloc(1, head_bytes(&net->about) + net->about.weight_count * sizeof(Weight));
    const int64_t bytes = head ? make_copy(head, 0, net) : 0;
    free(head);
    return bytes;
}

/* Create a thread's copy in `memory`, which must have `network_copy_bytes` zeros and be aligned to 64. */
void PUBLIC(network_make_copy)(Network *net, int thread, void *memory) {
    make_copy(memory, (uintptr_t)memory, net);
    net->copies[thread] = memory;
}
