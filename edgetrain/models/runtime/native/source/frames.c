/* Copy images into frames, and back. */
#include "frames.h"
#include <string.h>
#include "network.h"
#include "vectors.h"

INLINE void move(const int out, const Frame f, float *image, float *framed, int add) {
    const long C = f.image.channels, plane = plane_size(&f);
    const long rows = least(f.image.height, f.height * f.down - f.top),
               columns = least(f.image.width, f.width * f.right - f.left);
    if (out && !add && (rows < f.image.height || columns < f.image.width)) memset(image, 0, 4 * size_of(f.image));
    for (long phase = 0; phase < least(f.right, columns); phase++) {
        const long x = phase + f.left, run = f.right == 1 ? columns * C : C,
                   count = f.right == 1 ? 1 : parts_of(columns - phase, f.right);
        float *planes = framed + x % f.right * plane + x / f.right * C;
        for (long y = 0, row = f.top / f.down, down = f.top % f.down; y < rows; y++) {
            float *inside = planes + down * f.right * plane + row * f.width * C;
            float *own = image + (y * f.image.width + phase) * C;
            if (run <= L) /* most strided layers with large images have few channels */
                for (long i = 0; i < count; i++, own += f.right * C, inside += C)
                    give(out ? own : inside, V(out ? inside : own), run, add);
            else
                for (long i = 0; i < count; i++, own += f.right * C, inside += C)
                    copy(out ? own : inside, out ? inside : own, run, add);
            if (++down == f.down) down = 0, row++;
        }
    }
}

void enframe(const Frame *f, const float *image, float *framed) { move(0, *f, (float *)image, framed, 0); }
void unframe(const Frame *f, const float *framed, float *image, int add) { move(1, *f, image, (float *)framed, add); }
