#include "redis/resp/count.h"

#include "base/number.h"

static struct bytes
skip(struct bytes text, size_t size)
{
    return bytes_of(text.data + size, text.size - size);
}

/* Remove one scalar, or the header of an aggregate. Return the number of values
 * that the aggregate contains, 0 for a scalar, or -1. */
static int64_t
take_value(struct bytes *text)
{
    const char *end = memchr(text->data, '\n', text->size);
    size_t size = end != NULL ? (size_t)(end - text->data) : 0;
    char type = text->data[0];
    struct bytes line;
    int64_t length;

    if (size < 2 || type == '\0' ||
        memchr(text->data, '\r', size) != text->data + size - 1)
        return -1;
    line = bytes_of(text->data + 1, size - 2);
    *text = skip(*text, size + 1);
    if (strchr("+-:_,#(", type) != NULL) return 0;
    if (strchr("$=*~>%", type) == NULL || !number_parse_int(line, &length) ||
        length < -1 || length > (int64_t)text->size)
        return -1;
    if (length == -1) return 0;
    if (type != '$' && type != '=') return type == '%' ? 2 * length : length;
    if ((size_t)length + 2 > text->size ||
        memcmp(text->data + length, "\r\n", 2) != 0)
        return -1;
    *text = skip(*text, (size_t)length + 2);
    return 0;
}

bool
resp_skip(struct bytes *text)
{
    for (int64_t missing = 1; missing > 0; missing--) {
        int64_t inner = text->size > 0 ? take_value(text) : -1;

        if (inner < 0) return false;
        missing += inner;
    }
    return true;
}

int64_t
resp_count(struct bytes text)
{
    int64_t count = 0;

    for (; text.size > 0; count++) {
        if (!resp_skip(&text)) return -1;
    }
    return count;
}
