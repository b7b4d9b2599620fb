/*
 * A key is read from the source and compared with its shadow. The difference is
 * one transaction, which is never repeated: if its reply is lost or wrong, the
 * key is copied whole.
 */
#include "ctl/migrate/patch.h"

#include "base/memory.h"
#include "ctl/migrate/list_diff.h"

#include <stdio.h>

enum {
    END_COUNT_MIN = 32, /* elements to read at each end of a list */
    END_GROWTH = 8,
    END_BYTES_MAX = 8 * 1024 * 1024,
    LIST_BYTES_MAX = 512 * 1024 * 1024,
};

#define ID_TEXT(id) id_text((char[STREAM_ID_TEXT_MAX]){0}, id)

struct patch {
    struct key_name key;
    struct shadow shadow; /* once the edit is queued, its result */
    bool is_done;
};

struct batch {
    const struct patcher *patcher;
    struct patch patches[FETCH_KEYS_MAX];
    uint32_t count;
    struct fetch fetch;
    uint32_t fetched[FETCH_KEYS_MAX]; /* their indexes in `patches` */

    /* the key that is being read */
    struct edit edit;
    struct shadow next;
    struct list_values values;
    struct stream_id first_id;
    int64_t expire_ms;
};

static struct bytes
id_text(char room[STREAM_ID_TEXT_MAX], struct stream_id id)
{
    return bytes_of(room, stream_id_format(room, id));
}

static void
discard_key(void *context)
{
    struct batch *batch = context;

    edit_cancel(&batch->edit);
    shadow_deinit(&batch->next);
    list_values_deinit(&batch->values);
}

static void
end_key(struct batch *batch, uint32_t index)
{
    struct shadow *shadow = &batch->patches[index].shadow;

    shadow_deinit(shadow);
    if (edit_end(&batch->edit, &batch->next, batch->expire_ms, index)) {
        *shadow = batch->next;
        batch->next = (struct shadow){0};
    }
    discard_key(batch);
}

/* ---- parts that are new or have changed ---- */

static void
put_element(struct edit *edit, enum value_type type,
            const struct element *element)
{
    char score[32];

    if (type == TYPE_SET) {
        EDIT(edit, "SADD", element->name);
    } else if (type == TYPE_HASH) {
        EDIT(edit, "HSET", element->name, element->value);
    } else {
        (void)snprintf(score, sizeof(score), "%.17g", element->score);
        EDIT(edit, "ZADD", bytes_str(score), element->name);
    }
}

static void
put_entry(struct edit *edit, const struct rdb_entry *entry)
{
    uint32_t count = entry->fields.count;
    struct bytes *words = mem_must_array(NULL, count + 3, sizeof(*words));

    words[0] = BYTES_LIT("XADD");
    words[1] = edit->key.name;
    words[2] = ID_TEXT(entry->id);
    for (uint32_t i = 0; i < count; i++)
        words[3 + i] = entry->fields.words[i];
    edit_add(edit, words, count + 3);
    mem_free(words);
}

#define XGROUP(edit, verb, ...)                                                \
    edit_add(edit, PIPELINE_WORDS(BYTES_LIT("XGROUP"), bytes_str(verb),        \
                                  (edit)->key.name, __VA_ARGS__))

static void
put_part(struct batch *batch, const struct rdb_item *item, bool is_new)
{
    const struct shadow *next = &batch->next;
    struct bytes group = shadow_text(next, next->group);
    struct edit *edit = &batch->edit;

    if (item->kind == RDB_ELEMENT) {
        put_element(edit, next->type, &item->element);
    } else if (item->kind == RDB_ENTRY) {
        put_entry(edit, &item->entry);
    } else if (item->kind == RDB_GROUP) {
        XGROUP(edit, is_new ? "CREATE" : "SETID", group,
               ID_TEXT(item->group.last_id), BYTES_LIT("ENTRIESREAD"),
               EDIT_INT(item->group.entries_read));
    } else if (item->kind == RDB_CONSUMER) {
        XGROUP(edit, "CREATECONSUMER", group, item->consumer.name);
    } else {
        EDIT(edit, "XCLAIM", group, shadow_text(next, next->consumer),
             EDIT_INT(0), ID_TEXT(item->pending.id), BYTES_LIT("TIME"),
             EDIT_INT(item->pending.delivery_ms), BYTES_LIT("RETRYCOUNT"),
             EDIT_INT(item->pending.delivery_count), BYTES_LIT("FORCE"),
             BYTES_LIT("JUSTID"));
    }
}

static void
put_stream(struct batch *batch, const struct rdb_stream *stream)
{
    EDIT(&batch->edit, "XTRIM", BYTES_LIT("MINID"), ID_TEXT(batch->first_id));
    EDIT(&batch->edit, "XSETID", ID_TEXT(stream->last_id),
         BYTES_LIT("ENTRIESADDED"), EDIT_INT(stream->entries_added),
         BYTES_LIT("MAXDELETEDID"), ID_TEXT(stream->max_deleted_id));
}

/* ---- parts that are gone ---- */

static void
remove_part(struct batch *batch, const struct shadow *old,
            const struct shadow_part *part)
{
    static const char *const removers[] = {
        [TYPE_SET] = "SREM", [TYPE_HASH] = "HDEL", [TYPE_ZSET] = "ZREM"};
    struct bytes name = shadow_text(old, part->name);
    struct bytes group = shadow_text(old, part->group);
    struct edit *edit = &batch->edit;
    struct stream_id id;

    if (part->kind == RDB_ELEMENT) {
        EDIT(edit, removers[old->type], name);
    } else if (part->kind == RDB_GROUP) {
        XGROUP(edit, "DESTROY", name);
    } else if (part->kind == RDB_CONSUMER) {
        XGROUP(edit, "DELCONSUMER", group, name);
    } else if (part->kind == RDB_PENDING) {
        EDIT(edit, "XACK", group, name);
    } else if (stream_id_parse(name, &id) == STREAM_ID_FULL &&
               !stream_id_less(id, batch->first_id)) {
        EDIT(edit, "XDEL", name);
    }
}

/* A group goes after its consumers. */
static void
remove_parts(struct batch *batch, const struct shadow *old, bool is_group)
{
    const struct shadow_part *parts = (void *)old->parts.data;

    for (size_t i = 0; i < old->parts.used / sizeof(*parts); i++) {
        if (!parts[i].is_kept && (parts[i].kind == RDB_GROUP) == is_group)
            remove_part(batch, old, &parts[i]);
    }
}

/* ---- reading a whole key ---- */

static void
begin_key(struct batch *batch, struct patch *patch, const struct rdb_key *key)
{
    struct shadow *old = &patch->shadow;
    struct shadow_part *parts = (void *)old->parts.data;

    discard_key(batch);
    if (!old->is_usable || key->type != old->type) return;
    batch->edit = edit_begin(batch->patcher->ring, patch->key);
    batch->expire_ms = key->expire_ms;
    batch->first_id = STREAM_ID_MAX;
    if (old->type == TYPE_LIST) return;
    for (size_t i = 0; i < old->parts.used / sizeof(*parts); i++)
        parts[i].is_kept = false;
}

static void
compare_part(struct batch *batch, const struct shadow *old,
             const struct rdb_item *item, const struct shadow_part *part)
{
    struct shadow_part *before = shadow_find(old, part->identity);

    if (item->kind == RDB_ENTRY && batch->next.length == 1)
        batch->first_id = item->entry.id;
    if (before != NULL) before->is_kept = true;
    if (before == NULL || before->content != part->content)
        put_part(batch, item, before == NULL);
}

static bool
compare_item(void *context, const struct rdb_item *item)
{
    struct batch *batch = context;
    uint32_t index = batch->fetched[batch->fetch.index];
    const struct shadow *old = &batch->patches[index].shadow;
    const struct shadow_part *part;

    if (item->kind == RDB_KEY)
        begin_key(batch, &batch->patches[index], &item->key);
    if (!batch->edit.is_open) return true;
    part = shadow_add(&batch->next, item);
    if (!batch->next.is_usable || batch->values.texts.used > LIST_BYTES_MAX) {
        discard_key(batch);
    } else if (part != NULL) {
        compare_part(batch, old, item, part);
    } else if (item->kind == RDB_ELEMENT) {
        list_values_add(&batch->values, item->element.value);
    } else if (item->kind == RDB_STREAM) {
        put_stream(batch, &item->stream);
    } else if (item->kind == RDB_KEY_END && old->type == TYPE_LIST) {
        list_diff(&batch->edit, old, &batch->next, &batch->values);
        end_key(batch, index);
    } else if (item->kind == RDB_KEY_END) {
        remove_parts(batch, old, false);
        remove_parts(batch, old, true);
        end_key(batch, index);
    }
    return true;
}

/* ---- reading the ends of a list ---- */

enum { AT_LENGTH, AT_EXPIRY, AT_HEAD, AT_TAIL }; /* in the reply */

static bool
keep_last(void *context, const struct pipeline_step *step, redisReply **reply)
{
    redisReply **last = context;

    (void)step;
    freeReplyObject(*last);
    *last = *reply;
    *reply = NULL;
    return true;
}

static redisReply *
read_ends(struct pipeline *source, struct key_name key, int64_t count)
{
    uint32_t db = (uint32_t)key.db;
    redisReply *reply = NULL;

    pipeline_add(source, db, 0, PIPELINE_WORDS(BYTES_LIT("MULTI")));
    pipeline_add(source, db, 0, PIPELINE_WORDS(BYTES_LIT("LLEN"), key.name));
    pipeline_add(source, db, 0,
                 PIPELINE_WORDS(BYTES_LIT("PEXPIRETIME"), key.name));
    pipeline_add(source, db, 0,
                 PIPELINE_WORDS(BYTES_LIT("LRANGE"), key.name, EDIT_INT(0),
                                EDIT_INT(count - 1)));
    pipeline_add(source, db, 0,
                 PIPELINE_WORDS(BYTES_LIT("LRANGE"), key.name, EDIT_INT(-count),
                                EDIT_INT(-1)));
    pipeline_add(source, db, 0, PIPELINE_WORDS(BYTES_LIT("EXEC")));
    (void)pipeline_run(source, RETRY_NONE, keep_last, &reply);
    return reply;
}

/* Read more until both ends reach known elements. Return false if they don't.
 */
static bool
patch_ends(struct batch *batch, uint32_t index)
{
    const struct patch *patch = &batch->patches[index];
    const struct shadow *old = &patch->shadow;
    uint64_t length = old->length;
    bool fits = false;

    batch->edit = edit_begin(batch->patcher->ring, patch->key);
    for (uint64_t count = END_COUNT_MIN;
         !fits && 4 * count <= length &&
         old->bytes / old->length * count <= END_BYTES_MAX;
         count *= END_GROWTH) {
        redisReply *reply = read_ends(&batch->patcher->source->pipeline,
                                      patch->key, (int64_t)count);

        length = (uint64_t)value_number(value_at(reply, AT_LENGTH));
        batch->expire_ms = value_number(value_at(reply, AT_EXPIRY));
        fits =
            list_diff_ends(&batch->edit, old, length, value_at(reply, AT_HEAD),
                           value_at(reply, AT_TAIL), &batch->next);
        freeReplyObject(reply);
    }
    if (fits && !old->is_assumed)
        key_list_add(batch->patcher->assumed, patch->key);
    if (fits) end_key(batch, index);
    discard_key(batch);
    return fits;
}

/* ---- the batch ---- */

static bool
note_result(void *context, const struct pipeline_step *step, redisReply **reply)
{
    struct patch *patches = context;

    if (step->tag != EDIT_QUEUED)
        patches[step->tag].is_done =
            edit_has_worked(*reply, &patches[step->tag].shadow);
    return true;
}

/* A repeated key would find its shadow taken, and be copied whole. */
static bool
has_key(const struct batch *batch, struct key_name key)
{
    for (uint32_t i = 0; i < batch->count; i++) {
        if (key_name_equal(batch->patches[i].key, key)) return true;
    }
    return false;
}

static bool
queue_edits(struct batch *batch, const struct key_name *keys, uint32_t count)
{
    const struct patcher *patcher = batch->patcher;
    struct key_name wanted[FETCH_KEYS_MAX];
    uint32_t wanted_count = 0;

    for (uint32_t i = 0; i < count; i++) {
        uint32_t index = batch->count;
        struct patch *patch = &batch->patches[index];

        if (has_key(batch, keys[i])) continue;
        batch->count++;
        patch->key = keys[i];
        patch->shadow = shadows_take(patcher->shadows, keys[i]);
        if (!patch->shadow.is_usable ||
            (patcher->reads_ends && patch->shadow.type == TYPE_LIST &&
             patch_ends(batch, index)))
            continue;
        batch->fetched[wanted_count] = index;
        wanted[wanted_count++] = keys[i];
    }
    return wanted_count == 0 || source_fetch(patcher->source, &batch->fetch,
                                             wanted, wanted_count, NULL);
}

bool
patch_keys(const struct patcher *patcher, const struct key_name *keys,
           uint32_t count, struct key_list *rest)
{
    struct batch batch = {.patcher = patcher,
                          .fetch = {.visit = compare_item,
                                    .discard = discard_key,
                                    .context = &batch}};
    bool is_ok = queue_edits(&batch, keys, count);

    discard_key(&batch);
    if (is_ok && patcher->ring->steps.used > 0)
        (void)source_check_history(patcher->source);
    is_ok = pipeline_run(patcher->ring, RETRY_NONE, note_result, batch.patches);
    for (uint32_t i = 0; i < batch.count; i++) {
        struct patch *patch = &batch.patches[i];

        if (patch->is_done) {
            shadows_put(patcher->shadows, patch->key, &patch->shadow);
        } else {
            shadow_deinit(&patch->shadow);
            key_list_add(rest, patch->key);
        }
    }
    return is_ok;
}
