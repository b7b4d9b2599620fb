#include "ctl/setup/ring_diff.h"

#include "ctl/setup/directive.h"
#include "ctl/setup/remote.h"

static bool
is_same_subject(const struct directive *a, const struct directive *b)
{
    return strcasecmp(a->name, b->name) == 0 &&
           (!directive_is_user(a) || strcmp(a->first, b->first) == 0);
}

/* Append the lines of `file` for the same directive or user as `subject`.
 * Return where the first begins, or NULL. */
static const char *
collect(const struct ring_file *file, const struct directive *subject,
        struct buf *out)
{
    struct bytes rest = buf_bytes(&file->directives);
    const char *first = NULL;
    struct directive line;

    while (directive_next(&rest, &line)) {
        struct bytes text;

        if (!is_same_subject(&line, subject)) continue;
        if (first == NULL) first = line.line.data;
        text = ring_file_strip(line.line);
        buf_must_printf(out, "%.*s\n", (int)text.size, text.data);
    }
    return first;
}

static void
put_change(const char *verb, const struct directive *line, struct buf *out)
{
    buf_must_printf(out, "%s ", verb);
    remote_put_text(bytes_str(line->name), out);
    if (directive_is_user(line)) {
        buf_must_add(out, " ", 1);
        remote_put_text(bytes_str(line->first), out);
    }
    buf_must_add(out, "\n", 1);
}

/* Report the subjects of `file` that `other` lacks. With `if_differs`, also
 * report those that it has with other values. */
static void
compare(const struct ring_file *file, const struct ring_file *other,
        const char *if_lacks, const char *if_differs, struct buf *out)
{
    struct bytes rest = buf_bytes(&file->directives);
    struct buf ours = {0}, theirs = {0};
    struct directive line;

    while (directive_next(&rest, &line)) {
        ours.used = theirs.used = 0;
        if (ring_file_strip(line.line).size == 0 ||
            collect(file, &line, &ours) != line.line.data)
            continue;
        if (collect(other, &line, &theirs) == NULL) {
            put_change(if_lacks, &line, out);
        } else if (if_differs != NULL &&
                   !bytes_equal(buf_bytes(&ours), buf_bytes(&theirs))) {
            put_change(if_differs, &line, out);
        }
    }
    buf_deinit(&ours);
    buf_deinit(&theirs);
}

void
ring_diff(const struct ring_copy *from, const struct ring_copy *to,
          struct buf *out)
{
    compare(to->file, from->file, "adds", "changes", out);
    compare(from->file, to->file, "removes", NULL, out);
    if (!authority_includes(from->authority, to->authority)) {
        buf_must_printf(out, "changes the CA\n");
    } else if (authority_has_previous(from->authority) &&
               !authority_has_previous(to->authority)) {
        buf_must_printf(out, "removes the previous CA\n");
    }
}
