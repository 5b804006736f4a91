/*
 * One step of a recurrent cell for one example, between the matrix products. The equations are Keras's.
 *
 * A *record* has several arrays with a number for each unit. First it has the gates' sums.
 * The forward pass replaces them with the factors of the derivatives, so the backward pass needs no activation.
 * That pass replaces them with the gradient of the sums.
 */
#ifndef EDGETRAIN_CELLS
#define EDGETRAIN_CELLS

#include "curves.h"
#include "functions.h"
#include "network.h"
#include "vectors.h"

/*
 * The number of a cell's gates, and of the arrays in its record.
 * A GRU's has the sums of the inputs, then those of the state.
 */
static const int GATES[] = {[SIMPLE] = 1, [LSTM] = 4, [GRU] = 3, [GRU_RESET_BEFORE] = 3};
static const int ARRAYS[] = {[SIMPLE] = 1, [LSTM] = 6, [GRU] = 6, [GRU_RESET_BEFORE] = 5};

/*
 * An example's record, its state `h`, and an LSTM's carry `c`; in the backward pass, their gradients.
 * Both have whole vectors.
 */
typedef struct { long units; float *record, *h, *c; } Units;

#define EACH_UNIT for (long i = 0, left = u.units; left > 0; i += L, left -= L)
#define READ(array) get(u.record + (array) * u.units + i, left)
#define KEEP(array, value) put(u.record + (array) * u.units + i, value, left)

static __attribute__((noinline)) Point any_curve(int activation, vf x) {
    if (activation == LINEAR) return (Point){x, ZERO + 1.f};
    return activation == RELU ? (Point){ramp(x, 0, __builtin_inff()), kept(x > ZERO, ZERO + 1.f)}
                              : curve(activation, x);
}
/* A cell's two activations. If they are Keras's defaults, they are inlined. */
#define GATE(x) (is_usual ? curve(SIGMOID, x) : any_curve(cell->gate_activation, x))
#define ACTIVATED(x) (is_usual ? curve(TANH, x) : any_curve(cell->activation, x))

INLINE void advance(const int is_usual, const Cell *cell, Units u) {
    if (cell->kind == SIMPLE) EACH_UNIT {
        const Point h = ACTIVATED(READ(0));
        V(u.h + i) = h.value, KEEP(0, h.slope);
    } else if (cell->kind == LSTM) {
        EACH_UNIT {
            const Point in = GATE(READ(0)), forget = GATE(READ(1)), candidate = ACTIVATED(READ(2));
            const vf c = V(u.c + i);
            V(u.c + i) = forget.value * c + in.value * candidate.value;
            KEEP(0, candidate.value * in.slope), KEEP(1, c * forget.slope), KEEP(2, in.value * candidate.slope),
                KEEP(5, forget.value);
        }
        EACH_UNIT { /* a loop of its own, because the processor overlaps short chains of operations better */
            const Point out = GATE(READ(3)), c = ACTIVATED(V(u.c + i));
            V(u.h + i) = out.value * c.value;
            KEEP(3, c.value * out.slope), KEEP(4, out.value * c.slope);
        }
    } else {
        if (cell->kind == GRU) EACH_UNIT {
            const Point z = GATE(READ(0) + READ(3)), r = GATE(READ(1) + READ(4));
            const vf of_state = READ(5);
            KEEP(0, z.slope), KEEP(1, of_state * r.slope), KEEP(2, READ(2) + r.value * of_state), KEEP(3, z.value),
                KEEP(4, r.value);
        }
        EACH_UNIT {
            const Point candidate = ACTIVATED(READ(2));
            const vf h = V(u.h + i), z = READ(3);
            V(u.h + i) = z * h + (1.f - z) * candidate.value;
            KEEP(0, (h - candidate.value) * READ(0)), KEEP(2, (1.f - z) * candidate.slope);
        }
    }
}

/*
 * For GRU_RESET_BEFORE, before `advance`: compute the first two gates,
 * and multiply the third gate's copy of the state by the second.
 */
INLINE void reset(const int is_usual, const Cell *cell, Units u, float *state) {
    EACH_UNIT {
        const Point z = GATE(READ(0)), r = GATE(READ(1));
        const vf h = get(state + i, left);
        put(state + i, r.value * h, left);
        KEEP(0, z.slope), KEEP(1, h * r.slope), KEEP(3, z.value), KEEP(4, r.value);
    }
}

/* The derivative of `advance`. The gradient of `h` keeps only the part that does not go through the sums. */
INLINE void retreat(const Cell *cell, Units u) {
    if (cell->kind == SIMPLE) EACH_UNIT KEEP(0, V(u.h + i) * READ(0)), V(u.h + i) = ZERO;
    else if (cell->kind == LSTM) EACH_UNIT {
        const vf h = V(u.h + i), c = V(u.c + i) + h * READ(4);
        KEEP(0, c * READ(0)), KEEP(1, c * READ(1)), KEEP(2, c * READ(2)), KEEP(3, h * READ(3));
        V(u.c + i) = c * READ(5), V(u.h + i) = ZERO;
    } else EACH_UNIT {
            const vf h = V(u.h + i), z = h * READ(0), candidate = h * READ(2), r = candidate * READ(1),
                     of_state = candidate * READ(4);
            V(u.h + i) = h * READ(3);
            KEEP(0, z), KEEP(2, candidate);
            if (cell->kind == GRU) KEEP(1, r), KEEP(3, z), KEEP(4, r), KEEP(5, of_state);
    }
}

/*
 * The derivative of `reset`, after `retreat`: convert the gradient of the third gate's copy into that before the reset.
 */
INLINE void unreset(Units u, float *due) {
    EACH_UNIT {
        const vf d = get(due + i, left);
        KEEP(1, d * READ(1)), put(due + i, d * READ(4), left);
    }
}

#endif
