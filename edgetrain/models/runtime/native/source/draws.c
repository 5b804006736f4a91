/*
 * The uniform float32 numbers of NumPy's PCG64 (M. E. O'Neill, 2014), for dropout.
 * STREAMS interleaved copies of the generator do not wait for each other's multiplications.
 */
#include <stdint.h>
#include "linkage.h"
#include "threads.h"
#include "vectors.h"

enum { STREAMS = 4, BLOCK = 256, FEWEST_BLOCKS = 32, MOST_PIECES = 24 }; /* steps at once; blocks of a piece */
typedef unsigned __int128 wide;

typedef struct { wide state, increment; float *out; int64_t pairs; } Draws;
static const wide MULTIPLIER = (wide)0x2360ed051fc65da4 << 64 | 0x4385df649fccf645;

/* Return the state after `steps` steps (F. Brown, "Random Number Generation with Arbitrary Strides", 1994). */
static wide advanced(wide state, wide increment, long steps) {
    for (wide factor = MULTIPLIER; steps; steps /= 2, increment *= factor + 1, factor *= factor)
        if (steps % 2) state = state * factor + increment;
    return state;
}

static void draw_blocks(const void *given, Piece piece) {
    const Draws *draws = given;
    const wide increment = draws->increment;
    const int64_t pairs = least(draws->pairs, (piece.first + piece.count) * BLOCK);
    float *out = draws->out;
    wide states[STREAMS], state = advanced(draws->state, increment, piece.first * BLOCK), far_multiplier = 1,
                          far_increment = 0;
    UNROLL for (int s = 0; s < STREAMS; s++) {
        states[s] = state = state * MULTIPLIER + increment;
        far_multiplier *= MULTIPLIER, far_increment = far_increment * MULTIPLIER + increment;
    }
    for (int64_t begin = piece.first * BLOCK; begin < pairs; begin += BLOCK) {
        uint64_t lows[BLOCK], highs[BLOCK];
        union { uint64_t words[BLOCK]; uint32_t halves[2 * BLOCK]; } drawn;
        for (int i = 0; i < BLOCK; i += STREAMS) UNROLL for (int s = 0; s < STREAMS; s++) {
            lows[i + s] = (uint64_t)states[s], highs[i + s] = (uint64_t)(states[s] >> 64);
            states[s] = states[s] * far_multiplier + far_increment;
        }
        for (int i = 0; i < BLOCK; i++) {
            const uint64_t mixed = lows[i] ^ highs[i], turn = highs[i] >> 58;
            drawn.words[i] = mixed >> turn | mixed << (-turn & 63);
        }
        for (long i = 0; i < 2 * least(BLOCK, pairs - begin); i++)
            out[2 * begin + i] = (int32_t)(drawn.halves[i] >> 8) * 0x1p-24f;
    }
}

/*
 * Write two numbers for each of `pairs` steps. `given` has the state and the increment, each with its low word first.
 */
void PUBLIC(draws_fill)(const uint64_t *given, float *out, int64_t pairs, int threads) {
    const Draws draws = {(wide)given[1] << 64 | given[0], (wide)given[3] << 64 | given[2], out, pairs};
    const long blocks = parts_of(pairs, BLOCK);
    parallel(threads, blocks, least(MOST_PIECES, most(1, blocks / FEWEST_BLOCKS)), draw_blocks, &draws);
}
