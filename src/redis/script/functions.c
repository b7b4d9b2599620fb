#include "redis/script/functions.h"

#include "base/memory.h"

#include <stdlib.h>

void
functions_encode(struct buf *value, const struct function *function)
{
    wire_put_bytes(value, function->name);
    wire_put_u8(value, (uint8_t)function->flags);
    wire_put_u8(value, function->has_description);
    wire_put_bytes(value, function->description);
}

struct bytes
functions_open(struct bytes value, struct wire_reader *reader)
{
    *reader = wire_reader(value);
    return wire_bytes(reader);
}

bool
functions_next(struct wire_reader *reader, struct function *function)
{
    function->name = wire_bytes(reader);
    function->flags = wire_u8(reader);
    function->has_description = wire_u8(reader) != 0;
    function->description = wire_bytes(reader);
    return !reader->is_bad;
}

static int
by_name(const void *first, const void *second)
{
    struct bytes a = ((const struct function *)first)->name;
    struct bytes b = ((const struct function *)second)->name;
    size_t i;

    if (a.size != b.size) return a.size < b.size ? -1 : 1;
    for (i = 0; i < a.size; i++) {
        int x = a.data[i] >= 'A' && a.data[i] <= 'Z' ? 0x20 : 0;
        int y = b.data[i] >= 'A' && b.data[i] <= 'Z' ? 0x20 : 0;
        int order = (a.data[i] | x) - (b.data[i] | y);

        if (order != 0) return order;
    }
    return 0;
}

static int
by_name_then_newest(const void *first, const void *second)
{
    const struct catalog_record *a = ((const struct function *)first)->library;
    const struct catalog_record *b = ((const struct function *)second)->library;
    int order = by_name(first, second);

    if (order != 0) return order;
    if (a->version != b->version) return a->version > b->version ? -1 : 1;
    return (a->hash < b->hash) - (a->hash > b->hash);
}

static void
drop_shadowed(struct function_index *index, size_t count)
{
    struct function *functions = index->functions;
    size_t kept = 0, i;

    if (count > 0)
        qsort(functions, count, sizeof(*functions), by_name_then_newest);
    for (i = 0; i < count; i++) {
        if (kept == 0 || by_name(&functions[kept - 1], &functions[i]) != 0)
            functions[kept++] = functions[i];
    }
    index->function_count = kept;
}

void
functions_build(struct function_index *index, struct catalog *catalog)
{
    size_t count = 0, room = 0, i;

    functions_deinit(index);
    index->libraries =
        catalog_list(catalog, CATALOG_FUNCTIONS, &index->library_count);
    for (i = 0; i < index->library_count; i++) {
        struct function function = {.library = index->libraries[i]};
        struct wire_reader reader;

        index->bytes += function.library->value.size;
        (void)functions_open(function.library->value, &reader);
        while (functions_next(&reader, &function)) {
            if (count == room) {
                room = 2 * room + 8;
                index->functions =
                    mem_must_array(index->functions, room, sizeof(function));
            }
            index->functions[count++] = function;
        }
    }
    drop_shadowed(index, count);
}

void
functions_deinit(struct function_index *index)
{
    size_t i;

    for (i = 0; i < index->library_count; i++)
        catalog_release(index->libraries[i]);
    mem_free(index->libraries);
    mem_free(index->functions);
    *index = (struct function_index){0};
}

const struct function *
functions_find(const struct function_index *index, struct bytes name)
{
    const struct function key = {.name = name};

    if (index->function_count == 0) return NULL;
    return bsearch(&key, index->functions, index->function_count, sizeof(key),
                   by_name);
}

const struct catalog_record *
functions_find_library(const struct function_index *index, struct bytes name)
{
    size_t i;

    for (i = 0; i < index->library_count; i++) {
        if (bytes_equal(index->libraries[i]->name, name))
            return index->libraries[i];
    }
    return NULL;
}
