#include "ctl/migrate/index_copy.h"

#include "bus/wire.h"
#include "ctl/migrate/index_command.h"
#include "ctl/migrate/meter.h"

enum { UNSEEN = -1 };

bool
index_copy_may_exist(struct pipeline *server)
{
    redisReply *names =
        pipeline_try(server, 0, PIPELINE_WORDS(BYTES_LIT("FT._LIST")));
    bool may_exist =
        value_is_error(names, "")
            ? pipeline_may_have(server, "search", "search_number_of_indexes")
            : value_count(names) > 0;

    freeReplyObject(names);
    return may_exist;
}

static void
check_synonyms(struct index_copy *copy, struct bytes name)
{
    redisReply *terms = pipeline_try(
        copy->from, 0, PIPELINE_WORDS(BYTES_LIT("FT.SYNDUMP"), name));

    if (value_count(terms) > 0 && copy->seen.used == 0)
        meter_note("skipped the synonyms of the search index %.*s",
                   (int)min_u64(name.size, 128), name.data);
    copy->problems += value_count(terms) > 0;
    freeReplyObject(terms);
}

/* Append an entry like those of `seen`, with any result. */
static void
add_index(struct index_copy *copy, struct bytes name, struct buf *list)
{
    redisReply *info =
        pipeline_try(copy->from, 0, PIPELINE_WORDS(BYTES_LIT("FT.INFO"), name));
    struct buf words = {0};

    if (info != NULL && info->type == REDIS_REPLY_ERROR) {
        meter_note("skipped a search index, because FT.INFO failed: %s",
                   info->str);
        copy->problems++;
    } else if (info != NULL) {
        index_command_from_info(name, info, &words);
        wire_put_bytes(list, buf_bytes(&words));
        wire_put_u8(list, INDEX_CREATED);
        if (!copy->is_from_kula) check_synonyms(copy, name);
    }
    buf_deinit(&words);
    freeReplyObject(info);
}

/* Return false if the source's indexes are not known. */
static bool
list_indexes(struct index_copy *copy, struct buf *list)
{
    redisReply *names =
        pipeline_try(copy->from, 0, PIPELINE_WORDS(BYTES_LIT("FT._LIST")));
    bool is_known = names != NULL && names->type != REDIS_REPLY_ERROR;

    if (names != NULL && !is_known && !value_is_error(names, "ERR unknown ") &&
        index_copy_may_exist(copy->from)) {
        if (!copy->is_unlisted)
            meter_note("skipped the search indexes: %s. " INDEX_COPY_SKIP,
                       names->str);
        copy->problems++;
    }
    if (value_count(names) > 0 && copy->seen.used == 0 && !copy->is_from_kula)
        meter_note(
            "FT.INFO shows no aliases or PHONETIC options, so "
            "the search indexes arrive without them, and without synonyms");
    copy->is_unlisted = !is_known;
    for (size_t i = 0;
         i < value_count(names) && copy->from->failure->code == CTL_OK; i++)
        add_index(copy, value_bytes(value_at(names, i)), list);
    freeReplyObject(names);
    return is_known && copy->from->failure->code == CTL_OK;
}

/* Return the entry's enum index_creation, or UNSEEN. */
static int
find(const struct buf *list, struct bytes words)
{
    struct wire_reader reader = wire_reader(buf_bytes(list));

    while (!wire_is_done(&reader)) {
        bool is_same = bytes_equal(wire_bytes(&reader), words);
        uint8_t result = wire_u8(&reader);

        if (is_same) return result;
    }
    return UNSEEN;
}

static void
drop_outdated(struct index_copy *copy, const struct buf *list)
{
    struct wire_reader reader = wire_reader(buf_bytes(&copy->seen));

    while (!wire_is_done(&reader) && copy->to->failure->code == CTL_OK) {
        struct bytes words = wire_bytes(&reader);

        if (wire_u8(&reader) == INDEX_CREATED && find(list, words) == UNSEEN)
            freeReplyObject(
                pipeline_try(copy->to, 0,
                             PIPELINE_WORDS(BYTES_LIT("FT.DROPINDEX"),
                                            index_command_name(words))));
    }
}

/* An index that was created before is sent again, because a flush of the source
 * may have dropped it. */
static enum index_creation
create(struct index_copy *copy, struct bytes words)
{
    int before = find(&copy->seen, words);
    enum index_creation result;

    if (before == INDEX_REFUSED) return INDEX_REFUSED;
    result = index_command_run(copy->to, words);
    if (result != INDEX_EXISTED) return result;
    if (before == UNSEEN) index_command_note_kept(words);
    return before == INDEX_CREATED ? INDEX_CREATED : INDEX_EXISTED;
}

bool
index_copy_run(struct index_copy *copy)
{
    struct buf list = {0}, seen = {0};

    if (copy->to == NULL) return true;
    copy->problems = 0;
    if (list_indexes(copy, &list)) {
        struct wire_reader reader = wire_reader(buf_bytes(&list));

        drop_outdated(copy, &list);
        while (!wire_is_done(&reader) && copy->to->failure->code == CTL_OK) {
            struct bytes words = wire_bytes(&reader);
            enum index_creation result = create(copy, words);

            (void)wire_u8(&reader);
            copy->problems += result == INDEX_REFUSED;
            wire_put_bytes(&seen, words);
            wire_put_u8(&seen, (uint8_t)result);
        }
        buf_deinit(&copy->seen);
        copy->seen = seen;
    }
    buf_deinit(&list);
    return copy->to->failure->code == CTL_OK;
}

void
index_copy_deinit(struct index_copy *copy)
{
    buf_deinit(&copy->seen);
}
