/*
 * keywords.c - read the arguments of FT.CREATE and FT.SEARCH one by one.
 */
#include "storage/query/keywords.h"

#include "base/number.h"

#include <stdarg.h>
#include <stdio.h>

void
keywords_fail(struct keywords *in, const char *format, ...)
{
    va_list list;

    in->left = 0;
    if (keywords_have_failed(in)) return;
    va_start(list, format);
    (void)vsnprintf(in->error->text, sizeof(in->error->text), format, list);
    va_end(list);
}

void
keywords_refuse(struct keywords *in)
{
    struct bytes word = keywords_value(in);

    /* It may be a value that a wrong count or missing quotes left over. */
    keywords_fail(in, "ERR %.*s is not supported as an option",
                  KEYWORDS_SHOWN(word));
}

bool
keywords_equal(struct bytes text, const char *keyword)
{
    size_t i;

    if (text.size != strlen(keyword)) return false;
    for (i = 0; i < text.size; i++) {
        char c = text.data[i];

        if ((c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c) != keyword[i])
            return false;
    }
    return true;
}

struct bytes
keywords_replace(struct keywords *in, struct bytes value)
{
    struct buf *out = in->encoding;
    char *at;

    if (in->left == 0) return BYTES_LIT("");
    in->args++;
    in->left--;
    if (value.size == 0) value = BYTES_LIT("");
    if (out == NULL) return value;
    if (out->used + 2 + value.size > SCHEMA_BYTES_MAX) {
        keywords_fail(in, "ERR the definition is longer than 32 KiB");
        return BYTES_LIT("");
    }
    ASSERT(out->used + 2 + value.size <= out->room);
    at = out->data + out->used;
    bytes_put_little(at, value.size, 2);
    memcpy(at + 2, value.data, value.size);
    out->used += 2 + value.size;
    return bytes_of(at + 2, value.size);
}

bool
keywords_accept(struct keywords *in, const char *keyword)
{
    if (in->left == 0 || !keywords_equal(*in->args, keyword)) return false;
    (void)keywords_replace(in, bytes_str(keyword));
    in->last = keyword;
    return true;
}

int
keywords_accept_any(struct keywords *in, const char *const *list)
{
    int i;

    for (i = 0; list[i] != NULL; i++)
        if (keywords_accept(in, list[i])) return i;
    return -1;
}

struct bytes
keywords_value(struct keywords *in)
{
    if (in->left > 0) return keywords_replace(in, *in->args);
    keywords_fail(in, "ERR an argument is missing after %s", in->last);
    return BYTES_LIT("");
}

int
keywords_choice(struct keywords *in, const char *const *list)
{
    int choice = keywords_accept_any(in, list);
    struct bytes word;

    if (choice >= 0) return choice;
    word = keywords_value(in);
    keywords_fail(in, "ERR %s %.*s is not supported", in->last,
                  KEYWORDS_SHOWN(word));
    return 0;
}

int64_t
keywords_integer(struct keywords *in, int64_t least, int64_t most)
{
    int64_t value;

    if (number_parse_int(keywords_value(in), &value) && value >= least &&
        value <= most)
        return value;
    keywords_fail(in, "ERR %s needs an integer from %lld to %lld", in->last,
                  (long long)least, (long long)most);
    return least;
}

double
keywords_number(struct keywords *in)
{
    double value;

    if (number_parse_double(keywords_value(in), &value)) return value;
    keywords_fail(in, "ERR %s needs a number", in->last);
    return 0;
}

uint32_t
keywords_count(struct keywords *in)
{
    int64_t count = keywords_integer(in, 0, INT32_MAX);

    if (count <= in->left) return (uint32_t)count;
    keywords_fail(in, "ERR %s has fewer arguments than its count", in->last);
    return 0;
}

bool
keywords_accept_language(struct keywords *in)
{
    static const char *const languages[] = {"ENGLISH", NULL};

    if (!keywords_accept(in, "LANGUAGE")) return false;
    (void)keywords_choice(in, languages);
    return true;
}
