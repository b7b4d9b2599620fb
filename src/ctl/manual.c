#include "ctl/manual.h"

enum { WIDTH = 79, STEP = 4 };

/* A position in manual_lines. That of an entry is its ".TP". */
typedef const char *const *place;

static bool
is_request(place at, const char *name)
{
    return *at != NULL && strncmp(*at, name, strlen(name)) == 0;
}

static bool
is_text(place at)
{
    return *at != NULL && **at != '.';
}

static place
find_section(const char *name)
{
    place at = manual_lines;

    while (*at != NULL && !(is_request(at, ".SH ") && !strcmp(*at + 4, name)))
        at++;
    ASSERT(*at != NULL);
    return at;
}

/* Return the next line with this request in the same entry, or NULL. */
static place
find_in_entry(place at, const char *request)
{
    bool is_nested = false;

    for (at++; *at != NULL; at++) {
        if (is_request(at, request)) return at;
        if (is_request(at, ".S") || (is_request(at, ".TP") && !is_nested))
            break;
        if (is_request(at, ".R")) is_nested = is_request(at, ".RS");
    }
    return NULL;
}

/* Return the next entry of the section or list that `at` is in, or NULL. */
static place
next_entry(place at)
{
    int depth = 0;

    for (at++; *at != NULL && depth >= 0 && !is_request(at, ".SH"); at++) {
        if (depth == 0 && is_request(at, ".TP")) return at;
        depth += is_request(at, ".RS") - is_request(at, ".RE");
    }
    return NULL;
}

static const char *
head_of(place entry)
{
    return entry[1] + strlen(".B ");
}

/* Return the verb or option that the text starts with. */
static struct bytes
name_of(const char *text)
{
    return bytes_of(text, strcspn(text, " ,[]"));
}

/* Return the next entry with this name, or NULL. `at` may be NULL. */
static place
find_entry(place at, struct bytes name)
{
    while (at != NULL && (at = next_entry(at)) != NULL) {
        if (bytes_equal(name_of(head_of(at)), name)) break;
    }
    return at;
}

/* ---- layout ---- */

/* Add words to a line that has `column` bytes, and return the new column. */
static size_t
put_words(const char *text, size_t indent, size_t column, struct buf *out)
{
    while (*text != '\0') {
        size_t size = strcspn(text, " "), gap;

        if (column > indent && column + 1 + size > WIDTH) {
            buf_must_add(out, "\n", 1);
            column = 0;
        }
        gap = column == 0 ? indent : 1;
        buf_must_printf(out, "%*s%.*s", (int)gap, "", (int)size, text);
        column += gap + size;
        text += size + strspn(text + size, " ");
    }
    return column;
}

static void
put_paragraphs(place at, size_t indent, struct buf *out)
{
    size_t column = 0;

    for (; is_text(at); at++)
        column = put_words(*at, indent, column, out);
    buf_must_add(out, "\n", 1);
    if (!is_request(at, ".IP") || !is_text(at + 1)) return;
    buf_must_add(out, "\n", 1);
    put_paragraphs(at + 1, indent, out);
}

static void
put_option(place entry, size_t indent, struct buf *out)
{
    buf_must_printf(out, "%*s%s\n", (int)indent, "", head_of(entry));
    put_paragraphs(entry + 2, indent + STEP, out);
}

static void
put_form(place entry, struct buf *out)
{
    const char *head = head_of(entry), *option = strstr(head, "--");
    place own = find_in_entry(entry, ".RS");
    place example = find_in_entry(entry, ".EX");

    (void)put_words(head, 2 * (size_t)STEP, put_words("kula-ctl", 0, 0, out),
                    out);
    buf_must_add(out, "\n\n", 2);
    put_paragraphs(entry + 2, STEP, out);
    if (strstr(head, "NODE") != NULL || strstr(head, " OLD") != NULL)
        buf_must_printf(out,
                        "    Name a node by its number in 'kula-ctl status', "
                        "node-name, id or HOST:PORT.\n");
    if (option != NULL) buf_must_add(out, "\n", 1);
    for (; option != NULL; option = strstr(option + 2, "--")) {
        place found = find_entry(own, name_of(option));

        if (found == NULL)
            found = find_entry(find_section("CHANGES"), name_of(option));
        if (found != NULL) put_option(found, STEP, out);
    }
    if (example == NULL) return;
    buf_must_add(out, "\n", 1);
    while (is_text(++example))
        buf_must_printf(out, "    $ %s\n", *example);
}

/* ---- the interface ---- */

void
manual_put_verbs(struct buf *out)
{
    struct bytes previous = BYTES_LIT("");

    for (place at = find_section("VERBS"); (at = next_entry(at)) != NULL;) {
        struct bytes name = name_of(head_of(at));

        if (is_request(at - 1, ".SS "))
            buf_must_printf(out, "\n%s:\n", at[-1] + 4);
        if (!bytes_equal(name, previous))
            buf_must_printf(out, "  %-12.*s  %s\n", (int)name.size, name.data,
                            at[2]);
        previous = name;
    }
}

void
manual_put_verb(const char *verb, struct buf *out)
{
    place at = find_section("VERBS");

    while ((at = find_entry(at, bytes_str(verb))) != NULL) {
        put_form(at, out);
        buf_must_add(out, "\n", 1);
    }
    buf_must_printf(out, "'kula-ctl help options' explains how to connect.\n");
}

void
manual_put_forms(const char *verb, const char *separator, struct buf *out)
{
    place at = find_section("VERBS");
    uint32_t count = 0;

    while ((at = find_entry(at, bytes_str(verb))) != NULL)
        buf_must_printf(out, "%s%s", count++ > 0 ? separator : "", head_of(at));
    ASSERT(count > 0);
    buf_must_add(out, "", 1);
}

void
manual_put_section(const char *name, struct buf *out)
{
    for (place at = find_section(name); (at = next_entry(at)) != NULL;)
        put_option(at, 0, out);
}
