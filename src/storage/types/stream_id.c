#include "storage/types/stream_id.h"

#include "base/number.h"

#include <errno.h>
#include <stdlib.h>

enum { TEXT_MAX = 127 };

/* Redis also takes what strtoull() does: spaces, a sign, leading zeros. */
static bool
parse_part(struct bytes text, uint64_t *value)
{
    char copy[TEXT_MAX + 1], *end;
    int64_t number;

    if (number_parse_int(text, &number)) {
        *value = (uint64_t)number;
        return number >= 0;
    }
    if (text.size == 0) return false;
    memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    errno = 0;
    *value = strtoull(copy, &end, 10);
    return errno == 0 && *end == '\0';
}

enum stream_id_form
stream_id_parse(struct bytes text, struct stream_id *id)
{
    const char *dash;
    struct bytes seq;

    *id = STREAM_ID_MIN;
    if (text.size == 0 || text.size > TEXT_MAX) return STREAM_ID_INVALID;
    text.size = strnlen(text.data, text.size);
    if (bytes_equal(text, BYTES_LIT("-"))) return STREAM_ID_LIMIT;
    if (bytes_equal(text, BYTES_LIT("+"))) {
        *id = STREAM_ID_MAX;
        return STREAM_ID_LIMIT;
    }
    dash = memchr(text.data, '-', text.size);
    if (dash == NULL)
        return parse_part(text, &id->ms) ? STREAM_ID_MS_ONLY
                                         : STREAM_ID_INVALID;
    seq = bytes_of(dash + 1, (size_t)(text.data + text.size - dash) - 1);
    text.size -= seq.size + 1;
    if (!parse_part(text, &id->ms)) return STREAM_ID_INVALID;
    if (bytes_equal(seq, BYTES_LIT("*"))) return STREAM_ID_AUTO_SEQ;
    return parse_part(seq, &id->seq) ? STREAM_ID_FULL : STREAM_ID_INVALID;
}

static size_t
format_part(char *out, uint64_t value)
{
    size_t size;

    if (value <= INT64_MAX) return number_format_int(out, (int64_t)value);
    size = number_format_int(out, (int64_t)(value / 10));
    out[size] = (char)('0' + value % 10);
    return size + 1;
}

size_t
stream_id_format(char out[STREAM_ID_TEXT_MAX], struct stream_id id)
{
    size_t size = format_part(out, id.ms);

    out[size++] = '-';
    return size + format_part(out + size, id.seq);
}
