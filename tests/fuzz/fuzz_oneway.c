/*
 * Any bytes may arrive as a piece of a one-way repair, or as an entry. Each is
 * acted on or refused, and both stores stay sound.
 *
 * A repair between two differing stores has begun. The input is rows of
 * u8 kind | u8 size | payload. See enum row for the kinds.
 */
#include "base/memory.h"
#include "cluster/replication/log/byte_queue.h"
#include "cluster/replication/repair/changes.h"
#include "cluster/replication/repair/sink.h"
#include "cluster/replication/repair/source.h"
#include "storage/store/collections/preload.h"
#include "storage/store/write_context.h"
#include "unit/store/collections.h"

#include <stdio.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { ROWS_MAX = 32, PLAIN_KEYS = 80, MIXED_KEYS = 8 };
enum { PRIMARY, FOLLOWER };

enum row {
    ROW_RUN, /* deliver `size` pieces unchanged */
    ROW_REQUEST,
    ROW_ANSWER,
    ROW_ENTRY,
    /* The next real one is patched. Each patch is u8 offset | u8 bits to flip.
     */
    ROW_PATCHED_REQUEST,
    ROW_PATCHED_ANSWER,
    ROW_PATCHED_ENTRY,
    ROW_KINDS,
};

struct pair {
    struct store *stores[2];
    struct byte_queue inboxes[2];
    struct repair_source *source;
    struct repair_sink *sink;
    struct rng rng;
    bool is_refused;
};

static bool
keep_piece(void *context, uint32_t to, struct bytes piece)
{
    struct pair *pair = context;

    byte_queue_push(&pair->inboxes[to], 0, piece, bytes_of(NULL, 0));
    return true;
}

static void
put_string(struct store *store, const char *name, size_t size)
{
    static const char zeros[CHUNK_BYTES + 1];
    struct store_key key = make_key(store, 0, name);

    ASSERT(store_put_plain(store, &key, bytes_of(zeros, size), WALL) == 0);
}

/* Return the key. The first one is a large list. */
static struct store_key
change_mixed(struct pair *pair, struct store *store, uint32_t number)
{
    static const char *const names[MIXED_KEYS] = {"a", "b", "c", "d",
                                                  "e", "f", "g", "h"};
    struct store_key key = make_key(store, 0, names[number]);

    change_collection(store, &key, &pair->rng, 10, WALL);
    return key;
}

static struct store *
fill_store(struct pair *pair, uint32_t node)
{
    static const char zeros[CHUNK_BYTES / 2];
    struct store *store = ring_store(2, node);
    struct store_key key = make_key(store, 0, "a");
    struct collection_edit edit;
    struct collection *list = edit_begin(&edit, store, &key, TYPE_LIST, WALL);

    for (uint32_t i = 0; i < 3; i++)
        collection_insert(list, 0, bytes_of(zeros, sizeof(zeros)));
    edit_commit(&edit, store);
    put_string(store, "large", CHUNK_BYTES + 1);
    for (uint32_t i = 0; i < PLAIN_KEYS; i++) {
        char name[16];

        (void)snprintf(name, sizeof(name), "{p}%u", i + 4 * node);
        put_string(store, name, 1);
    }
    for (uint32_t i = 1; i < MIXED_KEYS; i++)
        (void)change_mixed(pair, store, i);
    return store;
}

static void
patch(char *data, size_t size, struct bytes patches)
{
    for (size_t i = 0; i + 1 < patches.size && size > 0; i += 2)
        data[(uint8_t)patches.data[i] % size] ^= patches.data[i + 1];
}

static void
receive(struct pair *pair, uint32_t at, struct bytes piece)
{
    if (at == FOLLOWER) {
        pair->is_refused |= !repair_sink_receive(pair->sink, piece, 0);
    } else if (piece.size == 1 && piece.data[0] == TELL_EQUAL) {
        (void)repair_sink_finish(pair->sink);
    } else {
        pair->is_refused |= !repair_source_receive(pair->source, piece);
    }
}

static bool
deliver(struct pair *pair, uint32_t to, struct bytes patches)
{
    struct byte_queue *inbox = &pair->inboxes[to];
    struct byte_queue_item *item;

    if (to == FOLLOWER && inbox->count == 0)
        (void)repair_source_step(pair->source);
    if (inbox->count == 0 || pair->is_refused) return false;
    item = byte_queue_at(inbox, 0);
    patch(item->data, item->size, patches);
    receive(pair, to, bytes_of(item->data, item->size));
    byte_queue_pop(inbox);
    return true;
}

/* Preload a list with one element. */
static void
put_piece(uint32_t slot, struct buf *entry)
{
    struct buf piece = {0};

    preload_write_piece(
        &piece, &(struct preload_piece){.id = 1,
                                        .target = BYTES_LIT("a"),
                                        .type = TYPE_LIST,
                                        .count = 1,
                                        .operations = BYTES_LIT("\4\0\1x")});
    changes_put_piece(entry, slot, buf_bytes(&piece));
    buf_deinit(&piece);
}

/* Copy the large list, and send a high floor. */
static void
put_copy(struct store *store, struct buf *entry)
{
    struct store_key key = make_key(store, 0, "a");
    const struct copy_source source = {key.slot, key.hash,
                                       store_version(store, &key)};
    struct record record;

    if (!store_record(store, &key, 0, &record)) return;
    record.db = 255;
    changes_put_copy(entry, &source, key.slot, &record);
    put_piece(key.slot, entry);
    changes_put_copy(entry, &(struct copy_source){key.slot, 1, 0}, key.slot,
                     &record);
    store_raise_floor(store, 0, 200, store_clock(store, 0), WALL);
    changes_put_stamps(entry, store, 0);
}

static void
send_entry(struct pair *pair, struct bytes patches)
{
    struct store *store = pair->stores[PRIMARY];
    struct write_context context = {0};
    struct buf entry = {0};
    struct store_key key;
    struct record record;

    store_set_write_context(store, 0, &context);
    store_set_write_context(store, 1, &context);
    key = change_mixed(pair, store, patches.size / 2 % MIXED_KEYS);
    store_set_write_context(store, 0, NULL);
    store_set_write_context(store, 1, NULL);
    record_begin(&record, RECORD_CHANGES, 0, key.name,
                 store_clock(store, key.slot));
    record.value = buf_bytes(&context.bytes);
    if (patches.size % 2 == 1) put_copy(pair->stores[FOLLOWER], &entry);
    if (record.value.size > 0) record_write(&entry, &record);
    if (patches.size % 2 == 1)
        ASSERT(changes_put_key(&entry, store, key.slot, key.hash));
    changes_put_stamps(&entry, store, key.slot);
    patch(entry.data, entry.used, patches);
    (void)!repair_sink_apply(pair->sink, buf_bytes(&entry), WALL);
    write_context_deinit(&context);
    buf_deinit(&entry);
}

static void
run_row(struct pair *pair, enum row row, struct bytes payload)
{
    const struct bytes none = bytes_of(NULL, 0);

    if (row == ROW_RUN) {
        for (size_t i = 0; i < payload.size; i++) {
            if (!deliver(pair, PRIMARY, none))
                (void)deliver(pair, FOLLOWER, none);
        }
    } else if (row == ROW_REQUEST || row == ROW_ANSWER) {
        receive(pair, row == ROW_REQUEST ? PRIMARY : FOLLOWER, payload);
    } else if (row == ROW_ENTRY) {
        (void)!repair_sink_apply(pair->sink, payload, WALL);
    } else if (row == ROW_PATCHED_ENTRY) {
        send_entry(pair, payload);
    } else {
        (void)deliver(pair, row == ROW_PATCHED_REQUEST ? PRIMARY : FOLLOWER,
                      payload);
    }
}

/* A few bytes can extend a string to 512 MiB. */
static bool
exceeds_memory(size_t size)
{
    return size > 4 * 1024 * 1024;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const uint32_t slots[] = {0, 1};
    static struct repair_counts counts;
    struct wire_reader reader = wire_reader(bytes_of(data, size));
    struct pair pair = {.rng = {1}};

    pair.stores[PRIMARY] = fill_store(&pair, 1);
    pair.stores[FOLLOWER] = fill_store(&pair, 2);
    pair.source =
        repair_source_new(&(struct repair_scope){pair.stores[PRIMARY], slots, 2,
                                                 &counts, NULL, 0},
                          (struct repair_link){keep_piece, &pair, FOLLOWER});
    pair.sink =
        repair_sink_new(&(struct repair_scope){pair.stores[FOLLOWER], slots, 2,
                                               &counts, NULL, 0},
                        (struct repair_link){keep_piece, &pair, PRIMARY});
    repair_source_start(pair.source);
    mem_set_fault(exceeds_memory);
    for (uint32_t i = 0; i < ROWS_MAX && !pair.is_refused; i++) {
        enum row row = wire_u8(&reader) % ROW_KINDS;
        struct bytes payload = wire_take(&reader, wire_u8(&reader));

        if (reader.is_bad) break;
        run_row(&pair, row, payload);
    }
    mem_set_fault(NULL);
    repair_source_free(pair.source);
    repair_sink_free(pair.sink);
    for (uint32_t i = 0; i < 2; i++) {
        ASSERT(store_ok(pair.stores[i]));
        store_free(pair.stores[i]);
        byte_queue_clear(&pair.inboxes[i]);
    }
    return 0;
}
