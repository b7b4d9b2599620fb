#include "ctl/migrate/shadow.h"

#include "base/hash.h"
#include "base/memory.h"

#include <stdlib.h>

enum {
    VALUE_BYTES_MIN = 8 * 1024,
    MEMORY_MAX = 128 * 1024 * 1024,
};

struct shadow_entry {
    LIST_ENTRY(shadow_entry) in_bucket;
    TAILQ_ENTRY(shadow_entry) by_age;
    struct key_name key;
    struct shadow shadow;
    char name[];
};

/* ---- one shadow ---- */

static size_t
memory_of(const struct shadow *shadow)
{
    return shadow->parts.room + shadow->names.room;
}

struct bytes
shadow_text(const struct shadow *shadow, struct shadow_name name)
{
    return name.size > 0 ? bytes_of(shadow->names.data + name.at, name.size)
                         : BYTES_LIT("");
}

static const struct shadow_part *
add_part(struct shadow *shadow, enum rdb_item_kind kind, struct bytes name,
         uint64_t content)
{
    struct shadow_part part = {
        .content = content,
        .name = {(uint32_t)shadow->names.used, (uint32_t)name.size},
        .kind = kind};

    buf_must_add(&shadow->names, name.data, name.size);
    if (kind == RDB_GROUP) shadow->group = part.name;
    if (kind == RDB_CONSUMER) shadow->consumer = part.name;
    part.group = shadow->group;
    part.identity = hash_mix(hash_mix(hash_plain(name), kind),
                             hash_plain(shadow_text(shadow, part.group)));
    buf_must_add(&shadow->parts, &part, sizeof(part));
    return (void *)(shadow->parts.data + shadow->parts.used - sizeof(part));
}

static const struct shadow_part *
add_element(struct shadow *shadow, const struct element *element)
{
    uint64_t hash = hash_plain(element->value);

    if (shadow->type == TYPE_ZSET)
        hash = hash_plain(bytes_of(&element->score, sizeof(element->score)));
    if (shadow->type != TYPE_LIST)
        return add_part(shadow, RDB_ELEMENT, element->name, hash);
    buf_must_add(&shadow->parts, &hash, sizeof(hash));
    return NULL;
}

static uint64_t
hash_three(uint64_t a, uint64_t b, uint64_t c)
{
    const uint64_t words[] = {a, b, c};

    return hash_plain(bytes_of(words, sizeof(words)));
}

static const struct shadow_part *
add_stream_part(struct shadow *shadow, const struct rdb_item *item)
{
    char id[STREAM_ID_TEXT_MAX];
    uint64_t hash = 0;

    if (item->kind == RDB_GROUP)
        return add_part(shadow, RDB_GROUP, item->group.name,
                        hash_three(item->group.last_id.ms,
                                   item->group.last_id.seq,
                                   (uint64_t)item->group.entries_read));
    if (item->kind == RDB_CONSUMER)
        return add_part(shadow, RDB_CONSUMER, item->consumer.name, 0);
    if (item->kind == RDB_PENDING)
        return add_part(
            shadow, RDB_PENDING,
            bytes_of(id, stream_id_format(id, item->pending.id)),
            hash_three(hash_plain(shadow_text(shadow, shadow->consumer)),
                       (uint64_t)item->pending.delivery_ms,
                       (uint64_t)item->pending.delivery_count));
    if (item->kind != RDB_ENTRY) return NULL;
    for (uint32_t i = 0; i < item->entry.fields.count; i++)
        hash = hash_three(hash, i, hash_plain(item->entry.fields.words[i]));
    return add_part(shadow, RDB_ENTRY,
                    bytes_of(id, stream_id_format(id, item->entry.id)), hash);
}

static int
by_identity(const void *left, const void *right)
{
    const struct shadow_part *a = left, *b = right;

    return (a->identity > b->identity) - (a->identity < b->identity);
}

const struct shadow_part *
shadow_add(struct shadow *shadow, const struct rdb_item *item)
{
    if (item->kind == RDB_KEY) {
        shadow_deinit(shadow);
        shadow->type = item->key.type;
        shadow->is_usable =
            shadow->type != TYPE_STRING && !rdb_is_module_type(shadow->type) &&
            !item->key.has_field_expiry && !item->key.has_stream_extras;
        return NULL;
    }
    if (item->kind == RDB_SKIPPED || memory_of(shadow) > MEMORY_MAX)
        shadow_deinit(shadow);
    if (!shadow->is_usable) return NULL;
    if (item->kind == RDB_KEY_END && shadow->type != TYPE_LIST &&
        shadow->parts.used > 0)
        qsort(shadow->parts.data,
              shadow->parts.used / sizeof(struct shadow_part),
              sizeof(struct shadow_part), by_identity);
    shadow->bytes += rdb_item_bytes(item);
    shadow->length += item->kind == RDB_ELEMENT || item->kind == RDB_ENTRY;
    return item->kind == RDB_ELEMENT ? add_element(shadow, &item->element)
                                     : add_stream_part(shadow, item);
}

struct shadow_part *
shadow_find(const struct shadow *shadow, uint64_t identity)
{
    struct shadow_part wanted = {.identity = identity};

    if (shadow->parts.used == 0) return NULL;
    return bsearch(&wanted, shadow->parts.data,
                   shadow->parts.used / sizeof(wanted), sizeof(wanted),
                   by_identity);
}

void
shadow_deinit(struct shadow *shadow)
{
    buf_deinit(&shadow->parts);
    buf_deinit(&shadow->names);
    *shadow = (struct shadow){0};
}

/* ---- the table ---- */

struct shadows *
shadows_new(void)
{
    struct shadows *shadows = mem_must_zero(sizeof(*shadows));

    TAILQ_INIT(&shadows->by_age);
    return shadows;
}

static void
shrink(struct shadows *shadows, uint64_t bytes)
{
    while (shadows->bytes > bytes && !TAILQ_EMPTY(&shadows->by_age))
        shadows_forget(shadows, TAILQ_FIRST(&shadows->by_age)->key);
}

void
shadows_free(struct shadows *shadows)
{
    shrink(shadows, 0);
    shadow_deinit(&shadows->next);
    mem_free(shadows);
}

struct shadow
shadows_take(struct shadows *shadows, struct key_name key)
{
    struct shadow_entry *entry =
        LIST_FIRST(&shadows->buckets[key_name_hash(key) % SHADOW_BUCKETS]);
    struct shadow shadow;

    while (entry != NULL && !key_name_equal(entry->key, key))
        entry = LIST_NEXT(entry, in_bucket);
    if (entry == NULL) return (struct shadow){0};
    shadow = entry->shadow;
    LIST_REMOVE(entry, in_bucket);
    TAILQ_REMOVE(&shadows->by_age, entry, by_age);
    shadows->bytes -= mem_room(entry) + memory_of(&shadow);
    mem_free(entry);
    return shadow;
}

void
shadows_forget(struct shadows *shadows, struct key_name key)
{
    struct shadow shadow = shadows_take(shadows, key);

    shadow_deinit(&shadow);
}

void
shadows_put(struct shadows *shadows, struct key_name key, struct shadow *shadow)
{
    size_t bucket = key_name_hash(key) % SHADOW_BUCKETS;
    struct shadow_entry *entry;

    shadows_forget(shadows, key);
    if (!shadow->is_usable || shadow->bytes < VALUE_BYTES_MIN) {
        shadow_deinit(shadow);
        return;
    }
    entry = mem_must_zero(sizeof(*entry) + key.name.size);
    if (key.name.size > 0) memcpy(entry->name, key.name.data, key.name.size);
    entry->key =
        (struct key_name){key.db, bytes_of(entry->name, key.name.size)};
    entry->shadow = *shadow;
    shadows->bytes += mem_room(entry) + memory_of(shadow);
    *shadow = (struct shadow){0};
    shrink(shadows, MEMORY_MAX);
    LIST_INSERT_HEAD(&shadows->buckets[bucket], entry, in_bucket);
    TAILQ_INSERT_TAIL(&shadows->by_age, entry, by_age);
}

bool
shadows_observe(void *context, const struct rdb_item *item)
{
    struct shadows *shadows = context;

    if (item->kind == RDB_KEY)
        shadows->key = (struct key_name){item->key.db, item->key.name};
    (void)shadow_add(&shadows->next, item);
    if (item->kind == RDB_KEY_END)
        shadows_put(shadows, shadows->key, &shadows->next);
    return true;
}
