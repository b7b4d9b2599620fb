#include "base/printable.h"

#include <stdio.h>

/* One character as it is shown. */
struct shown {
    char text[sizeof("\\xff")];
};

static size_t
decode(struct bytes text, uint32_t *code)
{
    static const uint32_t least[] = {0, 0, 0x80, 0x800, 0x10000};
    const unsigned char *at = (const unsigned char *)text.data;
    size_t size = at[0] < 0xe0 ? 2 : at[0] < 0xf0 ? 3 : 4;

    *code = at[0];
    if (at[0] < 0x80) return 1;
    if (at[0] < 0xc0 || at[0] >= 0xf8 || size > text.size) return 0;
    *code &= 0xffU >> (size + 1);
    for (size_t i = 1; i < size; i++) {
        if ((at[i] & 0xc0) != 0x80) return 0;
        *code = *code << 6 | (at[i] & 0x3fU);
    }
    if (*code < least[size] || *code > 0x10ffff) return 0;
    return *code >= 0xd800 && *code <= 0xdfff ? 0 : size;
}

size_t
printable_utf8_size(struct bytes text)
{
    uint32_t code;

    return decode(text, &code);
}

/* Controls, and characters that are invisible, pass for a space or reorder the
 * text around them. */
static bool
is_hidden(uint32_t code)
{
    static const uint32_t ranges[][2] = {
        {0, 0x1f},        {0x7f, 0xa0},      {0xad, 0xad},     {0x61c, 0x61c},
        {0x2000, 0x200f}, {0x2028, 0x202f},  {0x205f, 0x206f}, {0xfeff, 0xfeff},
        {0xfff9, 0xffff}, {0xe0000, 0xe007f}};

    for (size_t i = 0; i < ARRAY_LEN(ranges); i++)
        if (code >= ranges[i][0] && code <= ranges[i][1]) return true;
    return false;
}

/* Remove the first character of the text, or one byte if that is escaped. */
static struct shown
take(struct bytes *text)
{
    struct shown shown = {""};
    uint32_t code;
    size_t size = decode(*text, &code);

    if (size == 0 || is_hidden(code)) {
        size = 1;
        (void)snprintf(shown.text, sizeof(shown.text), "\\x%02x",
                       (unsigned char)text->data[0]);
    } else {
        memcpy(shown.text, text->data, size);
    }
    *text = bytes_of(text->data + size, text->size - size);
    return shown;
}

void
printable_add_name(struct buf *out, struct bytes name)
{
    while (name.size > 0) {
        struct shown shown;

        if (name.data[0] == '\\' || name.data[0] == '"')
            buf_must_add(out, "\\", 1);
        shown = take(&name);
        buf_must_add(out, shown.text, strlen(shown.text));
    }
}

void
printable_copy(char *out, size_t room, struct bytes text)
{
    size_t used = 0;

    ASSERT(room > 0);
    while (text.size > 0) {
        struct shown shown = take(&text);
        size_t size = strlen(shown.text);

        if (used + size >= room) break;
        memcpy(out + used, shown.text, size);
        used += size;
    }
    out[used] = '\0';
}
