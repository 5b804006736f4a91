/*
 * The key stream of ChaCha20 (Bernstein 2008; RFC 8439), with a 64-bit block counter and a nonce of zero:
 * a key is used only once.
 *
 * Published attacks reach 7 rounds, and some generators use 8 or 12.
 * We keep all 20, as Linux does for the keys that `secrets` returns:
 * the noise then rests on no new assumption, and the cipher can be compared with other implementations.
 */
#ifndef EDGETRAIN_CHACHA
#define EDGETRAIN_CHACHA

#include <stdint.h>
#include <string.h>
#include "vectors.h"

enum { ROUNDS = 20, BLOCKS = 16, PAGE = 16 * BLOCKS }; /* a page has the words of BLOCKS blocks */

typedef uint32_t vu __attribute__((vector_size(4 * L)));
typedef struct { uint32_t key[8]; uint64_t block; } Stream;

INLINE vu rotated(vu x, int bits) { return x << bits | x >> (32 - bits); }

INLINE void quarter_round(vu *x, int a, int b, int c, int d) {
    x[a] += x[b], x[d] = rotated(x[d] ^ x[a], 16);
    x[c] += x[d], x[b] = rotated(x[b] ^ x[c], 12);
    x[a] += x[b], x[d] = rotated(x[d] ^ x[a], 8);
    x[c] += x[d], x[b] = rotated(x[b] ^ x[c], 7);
}

/* Write the stream's next pages. Each lane computes a block, so a page is ordered [word][block], for any L. */
static void next_pages(Stream *stream, uint32_t *words, int pages) {
    for (int done = 0; done < pages * BLOCKS; done += L, stream->block += L) {
        uint32_t start[16] = {0x61707865, 0x3320646e, 0x79622d32, 0x6b206574};
        memcpy(start + 4, stream->key, sizeof stream->key);
        start[12] = (uint32_t)stream->block, start[13] = (uint32_t)(stream->block >> 32);
        vu x[16], lane;
        UNROLL for (int i = 0; i < L; i++) lane[i] = i;
        UNROLL for (int i = 0; i < 16; i++) x[i] = (i == 12 ? lane : (vu){0}) + start[i];
        for (int round = 0; round < ROUNDS; round += 2) {
            UNROLL for (int i = 0; i < 4; i++) quarter_round(x, i, 4 + i, 8 + i, 12 + i);
            UNROLL for (int i = 0; i < 4; i++) quarter_round(x, i, 4 + (i + 1) % 4, 8 + (i + 2) % 4, 12 + (i + 3) % 4);
        }
        UNROLL for (int i = 0; i < 16; i++) {
            const vu sum = x[i] + (i == 12 ? lane : (vu){0}) + start[i];
            memcpy(words + done / BLOCKS * PAGE + i * BLOCKS + done % BLOCKS, &sum, sizeof sum);
        }
    }
}

#endif
