/*
 * Writes of every kind, and the changes that a primary logs for them.
 */
#include "oneway_world.h"

#include "base/err.h"
#include "storage/store/write_context.h"
#include "unit/store/collections.h"

enum { STRING_MAX = 4 * CHUNK_BYTES };

static const uint32_t DBS[] = {0, 1, 17, 255};

struct write {
    struct node *node;
    struct store *store;
    struct store_key key;
    struct write_context context;
    struct slot_stamps stamps;
    struct buf *out;
    int64_t wall_ms;
};

static bool
begin(struct write *write, struct node *node, uint32_t db, const char *name,
      struct buf *out)
{
    *write = (struct write){.node = node,
                            .store = node->store,
                            .key = make_key(node->store, db, name),
                            .out = out,
                            .wall_ms = node->world->wall_ms};
    if (write->key.slot >= node->world->slot_count) return false;
    write->stamps = store_slot_stamps(write->store, write->key.slot);
    store_set_write_context(write->store, write->key.slot, &write->context);
    return true;
}

static void
put_key(const struct write *write)
{
    const struct store_key *key = &write->key;
    struct record record;

    if (write->context.bytes.used > 0 &&
        store_head_of(write->store, key->slot, key->hash, 0, &record) &&
        record_is_collection(&record)) {
        record_begin(&record, RECORD_CHANGES, key->db, key->name, record.stamp);
        record.value = buf_bytes(&write->context.bytes);
        record_write(write->out, &record);
    } else if (!changes_put_key(write->out, write->store, key->slot,
                                key->hash)) {
        abort();
    }
}

static void
end(struct write *write)
{
    struct slot_stamps now = store_slot_stamps(write->store, write->key.slot);

    if (memcmp(&now, &write->stamps, sizeof(now)) != 0)
        changes_put_stamps(write->out, write->store, write->key.slot);
    store_set_write_context(write->store, write->key.slot, NULL);
    write_context_deinit(&write->context);
}

static struct bytes
random_bytes(struct world *world, size_t size)
{
    static char data[STRING_MAX + 256];

    for (size_t i = data[1] == 0 ? 0 : sizeof(data); i < sizeof(data); i++)
        data[i] = (char)(i + i / 251);
    return bytes_of(data + world_random(world, 256), size);
}

static void
set_string(struct write *write, size_t size, int64_t expire_ms)
{
    const struct store_write string = {
        .parts = {random_bytes(write->node->world, size)},
        .part_count = 1,
        .is_raw = size % 2,
        .expire = expire_ms != 0 ? EXPIRE_AT : EXPIRE_NONE,
        .expire_ms = expire_ms};

    if (store_put(write->store, &write->key, &string, write->wall_ms, NULL))
        abort();
}

static void
add_elements(struct write *write, enum value_type type, uint32_t count)
{
    struct world *world = write->node->world;
    struct collection_edit edit;
    struct collection *collection =
        edit_begin(&edit, write->store, &write->key, type, write->wall_ms);

    if (collection == NULL) return;
    for (; count > 0; count--) {
        uint64_t name = rng_next(&world->rng);
        const struct element element = {
            .name = bytes_of(&name, sizeof(name)),
            .value = random_bytes(world, 1000),
            .score = world_random(world, 50),
            .expire_ms = type == TYPE_HASH && name % 16 == 0 ? WALL * 2 : 0};

        if (type == TYPE_LIST) {
            collection_insert(collection, 0, element.value);
        } else if (type == TYPE_BYTES) {
            collection_patch(collection, 0, 1000 * count, element.value);
        } else {
            (void)collection_put(collection, &element);
        }
    }
    edit_commit(&edit, write->store);
}

/* A string becomes TYPE_BYTES by a change set. */
static void
edit_string(struct write *write, const struct object *live)
{
    struct collection_edit edit = {0};

    if (live == NULL ||
        !store_may_edit_in_place(write->store, &write->key, live))
        return;
    collection_patch(collection_edit_begin(&edit, write->store, &write->key,
                                           live, TYPE_BYTES, false,
                                           write->wall_ms),
                     0, 3, bytes_str("patch"));
    edit_commit(&edit, write->store);
}

/* Return true if it has written the key's record. */
static bool
set_expiry(struct write *write, const struct object *live, int64_t expire_ms)
{
    const struct store_key *key = &write->key;
    uint64_t before = store_version(write->store, key);
    bool is_string = live != NULL && !object_is_collection(live);
    struct record record;

    if (live != NULL &&
        store_set_expiry(write->store, key, expire_ms, write->wall_ms) != 0)
        abort();
    if (!is_string || !store_record(write->store, key, 0, &record))
        return false;
    record.kind = RECORD_EXPIRY;
    record.before = before;
    record.siblings = bytes_of(NULL, 0);
    record_write(write->out, &record);
    return true;
}

/* Join another node's write, as after a partition. */
static void
add_sibling(struct write *write)
{
    struct record record;

    record_begin(
        &record, RECORD_VALUE, write->key.db, write->key.name,
        stamp_next(store_mint(write->store, write->key.slot, write->wall_ms), 0,
                   100 + write->node->id));
    record.value = bytes_str("sibling");
    store_keep_siblings(write->store, true);
    (void)store_merge(write->store, &write->key, &record, write->wall_ms, NULL);
    store_keep_siblings(write->store, false);
}

/* Flush or evict. Their records carry the slot's new stamps. */
static void
remove_keys(struct write *write, enum record_kind kind)
{
    const struct store_key *key = &write->key;
    struct store *store = write->store;
    struct record record;

    record_begin(&record, kind, key->db, bytes_of(NULL, 0),
                 kind == RECORD_FLOOR
                     ? store_mint(store, key->slot, write->wall_ms)
                     : store_newest(store, key));
    record.slot = key->slot;
    record.before = key->hash;
    if (kind == RECORD_FLOOR) {
        if (key->db == 17) record.db = STORE_ALL_HIGH_DBS;
        store_raise_floor(store, key->slot, record.db, record.stamp, 0);
    } else if (!store_evict(store, key->slot, key->hash, record.stamp, 0)) {
        abort();
    }
    record_write(write->out, &record);
    write->stamps = store_slot_stamps(store, key->slot);
}

static void
purge(struct write *write)
{
    struct stamp newest = store_newest(write->store, &write->key);

    store_set_repaired(write->store, write->key.slot, newest, newest);
    (void)store_drop_version(write->store, write->key.slot, write->key.hash,
                             newest, 0);
}

/* Return true if it has written the key's record. */
static bool
change_key(struct write *write)
{
    struct world *world = write->node->world;
    struct store *store = write->store;
    uint64_t digest = store_digest(store, write->key.slot);
    const struct object *live =
        store_get(store, &write->key, STORE_TOUCH, write->wall_ms);
    int64_t soon = write->wall_ms + 1 + world_random(world, 5000);
    uint32_t choice = world_random(world, 200);

    /* The lookup has expired one sibling. That is a change of its own. */
    if (live != NULL && store_digest(store, write->key.slot) != digest)
        put_key(write);
    if (choice < 10) {
        set_string(write, world_random(world, 300), choice < 4 ? soon : 0);
    } else if (choice < 14) {
        set_string(write, world_random(world, STRING_MAX), 0);
    } else if (choice < 26) {
        if ((live == NULL || object_is_counter(live)) &&
            store_add(store, &write->key, 3, write->wall_ms) != ERR_OK)
            abort();
    } else if (choice < 36) {
        (void)store_delete(store, &write->key, write->wall_ms);
    } else if (choice < 52) {
        return set_expiry(write, live, choice < 44 ? soon : 0);
    } else if (choice < 56) {
        edit_string(write, live);
    } else if (choice < 60) {
        if (live != NULL && object_is_plain_string(live)) add_sibling(write);
    } else if (choice < 62 || (choice < 66 && live != NULL)) {
        remove_keys(write, choice < 62 ? RECORD_FLOOR : RECORD_EVICTED);
        return live != NULL;
    } else if (choice < 76) {
        if (live == NULL) purge(write);
    } else if (choice < 96) {
        add_elements(write, TYPE_HASH + world_random(world, 6),
                     1 + world_random(world, 120));
    } else {
        if (choice < 110) write->context.mode = CHANGE_UNFENCED;
        change_collection(store, &write->key, &world->rng, 40, write->wall_ms);
    }
    return false;
}

void
write_randomly(struct node *node, uint32_t keys, struct buf *out)
{
    uint32_t number = world_random(node->world, keys);
    struct write write;
    char name[16];

    (void)snprintf(name, sizeof(name), "key:%u", number / 2);
    if (!begin(&write, node, DBS[number % ARRAY_LEN(DBS)], name, out)) return;
    if (!change_key(&write)) put_key(&write);
    end(&write);
}

void
write_string(struct node *node, const char *name, size_t size, struct buf *out)
{
    struct write write;

    if (!begin(&write, node, 0, name, out)) return;
    set_string(&write, size, 0);
    put_key(&write);
    end(&write);
}

void
write_elements(struct node *node, const char *name, enum value_type type,
               uint32_t count, struct buf *out)
{
    struct write write;

    if (!begin(&write, node, 0, name, out)) return;
    add_elements(&write, type, count);
    put_key(&write);
    end(&write);
}

void
write_append(struct node *node, struct buf *changes)
{
    (void)rset_append(node->set, NULL, bytes_of(NULL, 0), buf_bytes(changes),
                      bytes_of(NULL, 0));
    buf_deinit(changes);
}
