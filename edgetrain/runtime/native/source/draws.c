/* The uniform float32 numbers of NumPy's PCG64 (M. E. O'Neill, 2014), for dropout. STREAMS interleaved copies of the generator do not wait
   for each other's multiplications. */
#include <stdint.h>
#include "linkage.h"
#include "vectors.h"

enum { STREAMS = 4, BLOCK = 256 };
typedef unsigned __int128 wide;

/* Write two numbers for each of `pairs` steps. `given` has the state and the increment, each with its low word first. */
void PUBLIC(draws_fill)(const uint64_t *given, float *out, int64_t pairs) {
    const wide multiplier = (wide)0x2360ed051fc65da4 << 64 | 0x4385df649fccf645, increment = (wide)given[3] << 64 | given[2];
    wide states[STREAMS], state = (wide)given[1] << 64 | given[0], far_multiplier = 1, far_increment = 0;
    UNROLL for (int s = 0; s < STREAMS; s++) {
        states[s] = state = state * multiplier + increment;
        far_multiplier *= multiplier, far_increment = far_increment * multiplier + increment;
    }
    for (int64_t begin = 0; begin < pairs; begin += BLOCK) {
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
        for (long i = 0; i < 2 * least(BLOCK, pairs - begin); i++) out[2 * begin + i] = (int32_t)(drawn.halves[i] >> 8) * 0x1p-24f;
    }
}
