#include "config/text_file.h"

#include "base/ascii.h"
#include "config/line.h"

#define UTF8_BOM "\xef\xbb\xbf"

struct bytes
text_file_next_line(struct bytes *rest)
{
    struct bytes line = bytes_of(rest->data, 0);

    while (rest->size > 0) {
        char c = *rest->data++;

        rest->size--;
        line.size++;
        if (c == '\n' || (c == '\r' && !ascii_starts_with(*rest, "\n"))) break;
    }
    return line;
}

const char *
text_file_line_ending(struct bytes text)
{
    struct bytes line = text_file_next_line(&text);

    if (line.size >= 1 && line.data[line.size - 1] == '\r') return "\r";
    if (line.size >= 2 && line.data[line.size - 2] == '\r') return "\r\n";
    return "\n";
}

struct bytes
text_file_trim(struct bytes line)
{
    struct bytes bom = BYTES_LIT(UTF8_BOM);

    while (ascii_starts_with(line, UTF8_BOM))
        line = bytes_of(line.data + bom.size, line.size - bom.size);
    return line_trim(line);
}

bool
text_file_is_wide(struct bytes text)
{
    /* Without a BOM, the first ASCII character has a zero byte beside it. */
    return ascii_starts_with(text, "\xff\xfe") ||
           ascii_starts_with(text, "\xfe\xff") ||
           (text.size >= 2 && memchr(text.data, '\0', 2) != NULL);
}

const char *
text_file_confusable(struct bytes line)
{
    static const struct {
        const char *utf8, *name;
    } known[] = {
        {"\xc2\xa0", "a non-breaking space"},
        {"\xe2\x80\xaf", "a non-breaking space"},
        {"\xe2\x80\x8b", "a zero-width space"},
        {"\xe2\x80\x93", "a typographic dash"},
        {"\xe2\x80\x94", "a typographic dash"},
        {"\xe2\x80\x98", "a typographic quote"},
        {"\xe2\x80\x99", "a typographic quote"},
        {"\xe2\x80\x9c", "a typographic quote"},
        {"\xe2\x80\x9d", "a typographic quote"},
        {UTF8_BOM, "a byte order mark"},
        {"\x1a", "a DOS end-of-file mark (Ctrl-Z)"},
    };
    size_t i;

    for (i = 0; i < ARRAY_LEN(known) && line.size > 0; i++) {
        const char *utf8 = known[i].utf8;

        if (memmem(line.data, line.size, utf8, strlen(utf8)) != NULL)
            return known[i].name;
    }
    return NULL;
}

struct bytes
text_file_normalize(struct bytes text, char *out)
{
    size_t used = 0;

    while (text.size > 0) {
        struct bytes line = text_file_trim(text_file_next_line(&text));

        if (line.size == 0) continue;
        if (used > 0) out[used++] = '\n';
        memcpy(out + used, line.data, line.size);
        used += line.size;
    }
    return bytes_of(out, used);
}
