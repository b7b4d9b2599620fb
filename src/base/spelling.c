#include "base/spelling.h"

enum {
    NAME_BYTES_MAX = 64, /* longer words are not compared */
    FAR = 1000,
};

static unsigned char
lower(char c)
{
    return (unsigned char)(c >= 'A' && c <= 'Z' ? c | 0x20 : c);
}

static uint32_t
least(uint32_t a, uint32_t b, uint32_t c)
{
    uint32_t d = a < b ? a : b;

    return d < c ? d : c;
}

/* Insertions, deletions, replacements, and swaps of neighbours; '_' and '-'
 * count as the same. Optimal string alignment, three rows at a time. */
static uint32_t
distance(struct bytes word, const char *name)
{
    uint32_t rows[3][NAME_BYTES_MAX + 1];
    uint32_t *two = rows[0], *one = rows[1], *now = rows[2];
    size_t size = strlen(name), i, j;

    if (word.size > NAME_BYTES_MAX || size > NAME_BYTES_MAX) return FAR;
    memset(rows, 0, sizeof(rows));
    for (j = 0; j <= size; j++)
        one[j] = (uint32_t)j;
    for (i = 1; i <= word.size; i++) {
        uint32_t *spare = two;
        unsigned char c = lower(word.data[i - 1]);

        if (c == '_') c = '-';
        now[0] = (uint32_t)i;
        for (j = 1; j <= size; j++) {
            unsigned char d = lower(name[j - 1] == '_' ? '-' : name[j - 1]);

            now[j] = least(one[j] + 1, now[j - 1] + 1, one[j - 1] + (c != d));
            if (i > 1 && j > 1 && c == lower(name[j - 2]) &&
                lower(word.data[i - 2]) == d && two[j - 2] + 1 < now[j]) {
                now[j] = two[j - 2] + 1;
            }
        }
        two = one;
        one = now;
        now = spare;
    }
    return one[size];
}

struct spelling
spelling_of(struct bytes word)
{
    return (struct spelling){.word = word,
                             .distance = (uint32_t)(word.size / 4) + 2};
}

void
spelling_offer(struct spelling *spelling, const char *name)
{
    uint32_t edits = distance(spelling->word, name);

    if (edits >= spelling->distance) return;
    spelling->distance = edits;
    spelling->nearest = name;
}
