/*
 * A changed library is deleted before any is loaded, because a function may
 * have moved from one library to another.
 */
#include "ctl/migrate/libraries.h"

#include "ctl/migrate/meter.h"

static struct bytes
field_of(const redisReply *list, size_t index, const char *name)
{
    return value_bytes(value_find(value_at(list, index), name));
}

/* The code includes the library's name. */
static bool
has_code(const redisReply *list, struct bytes code)
{
    size_t i;

    for (i = 0; i < value_count(list); i++) {
        if (bytes_equal(field_of(list, i, "library_code"), code)) return true;
    }
    return false;
}

static bool
apply_changes(const redisReply *old, const redisReply *list,
              struct loader *loader)
{
    size_t i;

    for (i = 0; i < value_count(old); i++) {
        if (has_code(list, field_of(old, i, "library_code"))) continue;
        freeReplyObject(pipeline_try(
            loader->ring, PIPELINE_ANY_DB,
            PIPELINE_WORDS(BYTES_LIT("FUNCTION"), BYTES_LIT("DELETE"),
                           field_of(old, i, "library_name"))));
        if (loader->tally.libraries > 0) loader->tally.libraries--;
    }
    for (i = 0; i < value_count(list); i++) {
        struct rdb_item item = {.kind = RDB_LIBRARY,
                                .text = field_of(list, i, "library_code")};

        if (!has_code(old, item.text) && !loader_add(loader, &item))
            return false;
    }
    return true;
}

bool
libraries_may_exist(struct pipeline *server)
{
    return pipeline_may_have(server, "memory", "number_of_libraries");
}

bool
libraries_copy(struct libraries *libraries, struct source *source,
               struct loader *loader)
{
    redisReply *list =
        pipeline_try(&source->pipeline, PIPELINE_ANY_DB,
                     PIPELINE_WORDS(BYTES_LIT("FUNCTION"), BYTES_LIT("LIST"),
                                    BYTES_LIT("WITHCODE")));

    if (list == NULL) return false;
    if (list->type != REDIS_REPLY_ERROR) {
        (void)apply_changes(libraries->copied, list, loader);
        freeReplyObject(libraries->copied);
        libraries->copied = list;
        return source->pipeline.failure->code == CTL_OK;
    }
    if (!libraries->is_refused && (!value_is_error(list, "ERR unknown ") ||
                                   libraries_may_exist(&source->pipeline))) {
        meter_note("skipped the function libraries, if there are any: %s",
                   list->str);
        libraries->is_refused = true;
        loader->other_problems++;
    }
    freeReplyObject(list);
    return true;
}

void
libraries_deinit(struct libraries *libraries)
{
    freeReplyObject(libraries->copied);
}
