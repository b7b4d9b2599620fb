#include "ctl/status/status_ring_files.h"

#include "base/memory.h"
#include "cluster/diagnosis/verdict.h"

enum { NAMED_MAX = 8 };

static const char *
digest_of(const struct gathered *node)
{
    const struct verdict_node known = {.row = value_datum(node->row),
                                       .answer = value_datum(node->answer)};

    return value_text(verdict_own_row(&known).value, "ring_file");
}

/* Return the digest that most nodes have, or "". */
static const char *
find_common(const char **digests, uint32_t count)
{
    const char *common = "";
    uint32_t most = 0;

    for (uint32_t i = 0; i < count; i++) {
        uint32_t equal = 0;

        for (uint32_t j = i; j < count && digests[i][0] != '\0'; j++)
            equal += strcmp(digests[i], digests[j]) == 0;
        if (equal <= most) continue;
        most = equal;
        common = digests[i];
    }
    return common;
}

static const char *
name_reference(const struct ctl *ctl)
{
    if (ctl->ring_digest == NULL) return "the others'";
    return strcmp(ctl->ring, "-") == 0 ? "the one on standard input"
                                       : ctl->ring;
}

static void
put_warning(struct status_ring_files *files, const struct gather *gather,
            const char *reference)
{
    struct buf *out = &files->warning;

    buf_must_printf(out, "Node%s", files->count > 1 ? "s" : "");
    for (size_t i = 0; i < min_u64(files->count, NAMED_MAX); i++)
        buf_must_printf(out, "%s %u (%s)", i > 0 ? "," : "", files->nodes[i],
                        gather_by_number(gather, files->nodes[i])->address);
    if (files->count > NAMED_MAX)
        buf_must_printf(out, " and %zu more", files->count - NAMED_MAX);
    buf_must_printf(out,
                    " %s loaded a ring file that differs from %s. Give every "
                    "node the current file; on hosts, 'kula-ctl deploy' does "
                    "that.",
                    files->count > 1 ? "have" : "has", reference);
}

struct status_ring_files
status_ring_files_check(const struct gather *gather, const struct ctl *ctl)
{
    struct status_ring_files files = {
        .nodes = mem_must_array(NULL, gather->count + 1, sizeof(uint32_t))};
    const char **digests =
        (const char **)mem_must_array(NULL, gather->count + 1, sizeof(char *));
    const char *common, *wanted;

    for (uint32_t i = 0; i < gather->count; i++)
        digests[i] = digest_of(&gather->nodes[i]);
    common = find_common(digests, gather->count);
    wanted = ctl->ring_digest != NULL ? ctl->ring_digest : common;
    for (uint32_t i = 0; i < gather->count; i++) {
        if (digests[i][0] == '\0') continue;
        files.is_mixed |= strcmp(digests[i], common) != 0;
        if (strcmp(digests[i], wanted) != 0)
            files.nodes[files.count++] = (uint32_t)gather->nodes[i].number;
    }
    if (files.count > 0) put_warning(&files, gather, name_reference(ctl));
    mem_free((void *)digests);
    return files;
}

void
status_ring_files_deinit(struct status_ring_files *files)
{
    mem_free(files->nodes);
    buf_deinit(&files->warning);
}
