#include "config/renames.h"

#include "base/memory.h"
#include "config/inside.h"

static char *
copy_lower_case(struct bytes name)
{
    char *copy = mem_must_text(name.data, name.size), *at;

    for (at = copy; *at != '\0'; at++) {
        if (*at >= 'A' && *at <= 'Z') *at = (char)(*at - 'A' + 'a');
    }
    return copy;
}

static bool
has_zero_byte(struct bytes name)
{
    return name.size > 0 && memchr(name.data, '\0', name.size) != NULL;
}

const char *
renames_add(struct settings *settings, struct bytes from, struct bytes to)
{
    struct renames *renames = &settings->renames;

    ASSERT(!settings->is_frozen);
    if (from.size == 0 || has_zero_byte(from) || has_zero_byte(to))
        return "invalid command name";
    if (memchr(from.data, '|', from.size) != NULL ||
        memchr(from.data, ' ', from.size) != NULL)
        return "subcommands cannot be renamed; rename the whole command";
    if (renames->count == RENAMES_MAX) return "too many renamed commands";
    if (renames->list == NULL)
        renames->list = mem_must(RENAMES_MAX * sizeof(*renames->list));
    renames->list[renames->count++] = (struct rename){
        copy_lower_case(from), copy_lower_case(to), from.size, to.size};
    return NULL;
}

void
renames_deinit(struct renames *renames)
{
    uint32_t i;

    for (i = 0; i < renames->count; i++) {
        mem_free(renames->list[i].from);
        mem_free(renames->list[i].to);
    }
    mem_free(renames->list);
}

const struct renames *
renames_of(const struct settings *settings)
{
    return settings->renames.count > 0 ? &settings->renames : NULL;
}

/* Undoing the renames from last to first also handles chains and swaps. */
bool
renames_resolve(const struct renames *renames, struct bytes *name)
{
    struct bytes current = *name;
    uint32_t i;

    if (current.size == 0) return false;
    for (i = renames->count; i > 0; i--) {
        const struct rename *step = &renames->list[i - 1];

        if (current.size == step->to_size &&
            bytes_is_nocase(current, step->to)) {
            current = bytes_of(step->from, step->from_size);
        } else if (current.size == step->from_size &&
                   bytes_is_nocase(current, step->from)) {
            return false;
        }
    }
    *name = current;
    return true;
}
