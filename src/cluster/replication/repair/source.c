#include "cluster/replication/repair/source.h"

#include "base/memory.h"
#include "cluster/replication/repair/changes.h"
#include "cluster/replication/repair/log_order.h"
#include "storage/persist/cold_reads.h"
#include "storage/store/lookup.h"
#include "storage/store/tier.h"
#include "storage/types/image.h"

enum { RANGE_ENTRIES_MIN = 8, UNANSWERED_MIN = WINDOW / 2 };

struct request {
    enum piece_kind kind;
    struct hash_range range;
    uint32_t key_count, keys_sent;
    uint32_t slots[FANOUT];
    uint64_t hashes[FANOUT];
    uint32_t keys_located;           /* so many have an element in `reads` */
    struct cold_read *reads[FANOUT]; /* owned; NULL: none is needed */
    bool is_next_read; /* the read of key `keys_sent` began in its turn */
};

/* How far the current key has been sent. */
enum transfer {
    TRANSFER_NONE,
    TRANSFER_STRING,
    TRANSFER_IMAGE,
    TRANSFER_IMAGE_END,
    TRANSFER_WAITING, /* for TELL_BEHIND or TELL_TAKEN */
};

struct repair_source {
    struct repair_scope scope;
    struct repair_link link;
    struct request *requests[WINDOW_MAX]; /* a ring; owned */
    uint32_t first, count;
    enum transfer transfer;
    uint64_t position;          /* in the string or image */
    struct stamp stamp;         /* of the string */
    struct collection snapshot; /* during TRANSFER_IMAGE */
    uint64_t version;           /* of its key, when that was taken */
    uint32_t unanswered;     /* PIECE_IMAGE_ENDs that no transfer waits for */
    struct log_order *order; /* owned */
    bool is_walk_paused;
    struct buf piece;
    struct store_entry entries[SPAN];
};

static bool
send_piece(struct repair_source *source)
{
    return source->link.send(source->link.context, source->link.to,
                             buf_bytes(&source->piece));
}

/* ---- life ---- */

struct repair_source *
repair_source_new(const struct repair_scope *scope, struct repair_link link)
{
    struct repair_source *source = mem_must_zero(sizeof(*source));

    source->scope = *scope;
    source->link = link;
    source->order = log_order_new(&source->scope);
    return source;
}

void
repair_source_start(struct repair_source *source)
{
    source->piece.used = 0;
    wire_put_u8(&source->piece, PIECE_START);
    wire_put_u64(&source->piece, scope_list_digest(&source->scope));
    (void)send_piece(source);
}

static void
finish_request(struct repair_source *source)
{
    struct request *request = source->requests[source->first];

    for (uint32_t i = 0; i < request->keys_located; i++)
        cold_reads_end(source->scope.store, request->reads[i]);
    mem_free(request);
    source->first = (source->first + 1) % WINDOW_MAX;
    source->count--;
}

void
repair_source_free(struct repair_source *source)
{
    if (source == NULL) return;
    while (source->count > 0)
        finish_request(source);
    if (source->transfer == TRANSFER_IMAGE) layout_deinit(&source->snapshot);
    log_order_free(source->order);
    buf_deinit(&source->piece);
    mem_free(source);
}

/* ---- requests ---- */

static bool
read_request(struct repair_source *source, struct wire_reader *reader,
             struct request *request)
{
    const struct repair_scope *scope = &source->scope;
    uint32_t asked = 0;

    do {
        uint64_t index = wire_varint(reader), hash = wire_u64(reader);

        if (reader->is_bad || index >= scope->slot_count || asked++ == FANOUT)
            return false;
        if (request->kind != ASK_KEYS) {
            request->range =
                (struct hash_range){(uint32_t)index, hash, wire_u64(reader)};
            return wire_is_done(reader) && hash <= request->range.last;
        }
        if (log_order_hold(source->order, (uint32_t)index, hash)) continue;
        request->slots[request->key_count] = scope->slots[index];
        request->hashes[request->key_count++] = hash;
    } while (!wire_is_done(reader));
    return true;
}

bool
repair_source_receive(struct repair_source *source, struct bytes piece)
{
    struct wire_reader reader = wire_reader(piece);
    uint8_t kind = wire_u8(&reader);
    struct request *request;

    if (kind >= ASK_KINDS) {
        if (!wire_is_done(&reader) ||
            (kind != TELL_BEHIND && kind != TELL_TAKEN))
            return false;
        if (source->unanswered > 0) {
            source->unanswered--;
            return true;
        }
        if (source->transfer != TRANSFER_WAITING) return false;
        source->transfer =
            kind == TELL_BEHIND ? TRANSFER_IMAGE_END : TRANSFER_NONE;
        return true;
    }
    if (source->count == WINDOW_MAX) return false;
    request = mem_must(sizeof(*request));
    request->kind = kind;
    request->key_count = request->keys_sent = request->keys_located = 0;
    request->is_next_read = false;
    if (!read_request(source, &reader, request)) {
        mem_free(request);
        return false;
    }
    /* A pass begins with the last groups. */
    if (kind == ASK_GROUPS &&
        request->range.index + SPAN >= source->scope.slot_count)
        log_order_begin_pass(source->order);
    source->requests[(source->first + source->count++) % WINDOW_MAX] = request;
    return true;
}

/* ---- digests ---- */

static void
put_digests(struct repair_source *source, const struct request *request)
{
    uint64_t digests[FANOUT];
    uint32_t count = scope_digests(&source->scope, request->kind,
                                   request->range.index, digests);

    wire_put_u8(&source->piece, PIECE_DIGESTS);
    for (uint32_t i = 0; i < count; i++)
        wire_put_u64(&source->piece, digests[i]);
}

static void
put_entries(struct repair_source *source, uint32_t count, uint64_t last)
{
    wire_put_u8(&source->piece, PIECE_ENTRIES);
    wire_put_u64(&source->piece, last);
    for (uint32_t i = 0; i < count; i++) {
        wire_put_u64(&source->piece, source->entries[i].hash);
        wire_put_u64(&source->piece, source->entries[i].version);
    }
}

/* The first answer about a slot also has its floors and horizons. */
static void
put_ranges(struct repair_source *source, const struct request *request,
           uint32_t count, uint64_t last)
{
    uint32_t width =
        (uint32_t)max_u64((count + FANOUT - 1) / FANOUT, RANGE_ENTRIES_MIN);
    struct buf *piece = &source->piece, stamps = {0};
    uint32_t at = 0;

    if (request->kind == ASK_SPAN) width = SPAN;
    if (request->kind == ASK_SPAN && request->range.first == 0) {
        changes_put_stamps(&stamps, source->scope.store,
                           source->scope.slots[request->range.index]);
    }
    wire_put_u8(piece, PIECE_RANGES);
    wire_put_bytes(piece, buf_bytes(&stamps));
    buf_deinit(&stamps);
    do {
        const struct store_entry *entries = source->entries + at;
        uint32_t size = (uint32_t)min_u64(width, count - at);

        at += size;
        wire_put_u64(piece, at == count ? last : entries[size - 1].hash);
        wire_put_u64(piece, scope_entries_digest(entries, size));
    } while (at < count);
}

static void
answer_range(struct repair_source *source, const struct request *request)
{
    struct hash_range range = request->range;
    uint32_t slot = source->scope.slots[range.index], count;

    store_lock(source->scope.store, slot);
    count = scope_entries(&source->scope, &range,
                          request->kind >= ASK_ENTRIES ? FANOUT : SPAN,
                          source->entries);
    if (request->kind != ASK_SPAN && count <= FANOUT) {
        put_entries(source, count, range.last);
    } else {
        put_ranges(source, request, count, range.last);
    }
    store_unlock(source->scope.store, slot);
}

/* ---- values ---- */

static bool
is_large(const struct record *record)
{
    return record->source != NULL ? image_bytes(record->source) > CHUNK_BYTES
                                  : record->value.size > CHUNK_BYTES;
}

/* List the first entries of the range, and shorten it to them. Return false
 * unless they fit one piece. Beside larger ones, sending the list first costs
 * little. The slot must be locked. */
static bool
list_values(struct repair_source *source, uint32_t slot,
            struct hash_range *range, uint32_t *count)
{
    uint64_t next, bytes = 0;

    *count = store_entries(source->scope.store, slot, range->first, FANOUT,
                           source->entries, &next);
    while (*count > 0 && source->entries[*count - 1].hash > range->last)
        --*count;
    for (uint32_t i = 0; i < *count; i++)
        bytes += source->entries[i].bytes;
    range->last = min_u64(next - 1, range->last);
    return bytes <= CHUNK_BYTES;
}

/* The slot must be locked. */
static void
begin_read(struct store *store, struct request *request, uint32_t at)
{
    request->reads[at] = cold_reads_begin(store, request->slots[at],
                                          request->hashes[at], CHUNK_BYTES);
}

/* Start reading the values of the waiting requests, as far as memory allows. */
static void
read_ahead(struct repair_source *source)
{
    struct store *store = source->scope.store;

    for (uint32_t i = 0; i < source->count; i++) {
        struct request *request =
            source->requests[(source->first + i) % WINDOW_MAX];

        for (; request->keys_located < request->key_count;
             request->keys_located++) {
            uint32_t at = request->keys_located;

            if (cold_reads_are_many(store)) return;
            store_lock(store, request->slots[at]);
            begin_read(store, request, at);
            store_unlock(store, request->slots[at]);
        }
    }
}

/* Return false unless the values fit one piece. The slot must be locked. */
static bool
put_values(struct repair_source *source, uint32_t slot,
           const struct request *request)
{
    const struct store_entry *entries = source->entries;
    struct store *store = source->scope.store;
    struct hash_range range = request->range;
    struct buf *piece = &source->piece;
    uint32_t count;

    if (!list_values(source, slot, &range, &count)) return false;
    wire_put_u8(piece, PIECE_VALUES);
    wire_put_u64(piece, range.last);
    wire_put_u8(piece, (uint8_t)count);
    for (uint32_t i = 0; i < count; i++) {
        struct record record;

        if (piece->used > CHUNK_BYTES ||
            !overwrite_export(store, slot, entries[i].hash, &record) ||
            is_large(&record))
            return false;
        changes_put_record(piece, store, slot, &record);
    }
    source->scope.counts->keys_sent += count;
    source->scope.counts->record_bytes += piece->used;
    return true;
}

/* With values on disk, the follower gets the list and then asks for each key.
 * So it knows how many are to come, even if they are held back. */
static bool
answer_values(struct repair_source *source, const struct request *request)
{
    uint32_t slot = source->scope.slots[request->range.index];
    bool fits;

    if (store_disk_bytes(source->scope.store) > 0) return false;
    store_lock(source->scope.store, slot);
    fits = put_values(source, slot, request);
    store_unlock(source->scope.store, slot);
    if (!fits) source->piece.used = 0;
    return fits;
}

/* A string has no snapshot. If it changes, it is left to the entry that changed
 * it, or to the next pass. Its expiry is read last. */
static void
put_string_chunk(struct repair_source *source, uint32_t slot, uint64_t hash)
{
    struct buf *piece = &source->piece;
    struct record record;

    if (!overwrite_export(source->scope.store, slot, hash, &record) ||
        record.kind != RECORD_VALUE || !record_is_plain_string(&record) ||
        record.stamp.bits != source->stamp.bits) {
        source->transfer = TRANSFER_NONE;
    } else if (source->position < record.value.size) {
        size_t size =
            min_u64(CHUNK_BYTES, record.value.size - source->position);

        wire_put_u8(piece, PIECE_STRING);
        wire_put_varint(piece, source->position);
        wire_put_raw(piece,
                     bytes_of(record.value.data + source->position, size));
        source->position += size;
    } else {
        record.value = bytes_of(NULL, 0);
        wire_put_u8(piece, PIECE_STRING_END);
        changes_put_record(piece, source->scope.store, slot, &record);
        source->transfer = TRANSFER_NONE;
    }
}

static void
begin_transfer(struct repair_source *source, uint32_t slot,
               struct record *record)
{
    source->piece.used = 0;
    source->position = 0;
    source->stamp = record->stamp;
    source->transfer = TRANSFER_STRING;
    if (record->source == NULL) return;
    source->transfer = TRANSFER_IMAGE;
    layout_share(&source->snapshot, record->source);
    record->is_header = true;
    wire_put_u8(&source->piece, PIECE_IMAGE_BEGIN);
    changes_put_record(&source->piece, source->scope.store, slot, record);
}

static bool
put_image_chunk(struct repair_source *source)
{
    enum image_progress progress;

    wire_put_u8(&source->piece, PIECE_IMAGE);
    progress = image_write(&source->snapshot, &source->position, CHUNK_BYTES,
                           &source->piece);
    if (progress == IMAGE_DONE) {
        layout_deinit(&source->snapshot);
        source->transfer = TRANSFER_IMAGE_END;
    }
    return progress != IMAGE_NO_MEMORY;
}

/* The slot must be locked. */
static uint64_t
version_of(struct store *store, uint32_t slot, uint64_t hash)
{
    struct found found = lookup_by_hash(store, slot, hash);

    return found.place.bucket != NULL
               ? object_version(place_object(found.place))
               : 0;
}

/* The follower can be behind only if the collection has changed in transit. */
static void
end_image(struct repair_source *source, const struct request *request)
{
    uint32_t at = request->keys_sent - 1, slot = request->slots[at];
    struct store *store = source->scope.store;
    bool is_same;

    store_lock(store, slot);
    is_same = version_of(store, slot, request->hashes[at]) == source->version;
    store_unlock(store, slot);
    wire_put_u8(&source->piece, PIECE_IMAGE_END);
    source->unanswered += is_same;
    source->transfer = is_same ? TRANSFER_NONE : TRANSFER_WAITING;
}

/* A value that was loaded far ahead may have been pushed out again. It gets one
 * more read in the background. The slot must be locked. */
static bool
awaits_value(struct store *store, struct request *request, uint32_t at)
{
    struct cold_read *read = request->reads[at];

    if (read == NULL || (!cold_reads_is_pending(read) && !read->is_private &&
                         !request->is_next_read)) {
        cold_reads_end(store, read);
        begin_read(store, request, at);
        request->is_next_read = true;
    }
    return cold_reads_is_pending(request->reads[at]);
}

/* Add the request's next key, or begin the transfer of a large value. Return
 * false if it must wait for another piece. The slot must be locked. */
static bool
put_next_key(struct repair_source *source, struct request *request)
{
    uint32_t at = request->keys_sent, slot = request->slots[at];
    struct store *store = source->scope.store;
    uint64_t hash = request->hashes[at];
    struct record record;

    if (at == request->keys_located)
        request->reads[request->keys_located++] = NULL;
    if (awaits_value(store, request, at)) return false;
    if (!cold_reads_export(store, request->reads[at], slot, hash, &record) &&
        !overwrite_export(store, slot, hash, &record)) {
        if (!changes_put_key(&source->piece, store, slot, hash)) return false;
    } else if (!is_large(&record)) {
        changes_put_record(&source->piece, store, slot, &record);
    } else if (source->piece.used == 1) {
        source->version = version_of(store, slot, hash);
        begin_transfer(source, slot, &record);
    } else {
        return false;
    }
    cold_reads_end(store, request->reads[at]);
    request->reads[request->keys_sent++] = NULL;
    request->is_next_read = false;
    return true;
}

/* No follower checks which keys an answer has. So the first request that has
 * been answered goes on with the keys of the walk. Return false without any. */
static bool
take_walked_keys(struct repair_source *source, struct request *request)
{
    uint32_t count = 0;

    if (!log_order_is_walking(source->order)) return false;
    while (count < FANOUT &&
           log_order_take(source->order, &request->slots[count],
                          &request->hashes[count], &request->reads[count]))
        count++;
    source->scope.counts->keys_sent += request->key_count;
    request->key_count = request->keys_located = count;
    request->keys_sent = 0;
    return count > 0;
}

/* Fill a piece with small values, or begin the transfer of a large one. */
static bool
put_keys(struct repair_source *source, struct request *request)
{
    struct store *store = source->scope.store;
    struct buf *piece = &source->piece;

    wire_put_u8(piece, PIECE_KEYS);
    while (request->keys_sent < request->key_count ||
           take_walked_keys(source, request)) {
        uint32_t slot = request->slots[request->keys_sent];
        bool is_sent;

        if (piece->used >= CHUNK_BYTES) return true;
        store_lock(store, slot);
        is_sent = put_next_key(source, request);
        store_unlock(store, slot);
        if (source->transfer != TRANSFER_NONE) return true;
        if (!is_sent) return piece->used > 1;
    }
    if (log_order_is_walking(source->order)) {
        if (piece->used == 1) piece->used = 0;
        return true;
    }
    piece->data[0] = PIECE_KEYS_END;
    source->scope.counts->keys_sent += request->key_count;
    finish_request(source);
    return true;
}

static bool
answer_keys(struct repair_source *source, struct request *request)
{
    uint32_t slot;

    switch (source->transfer) {
    case TRANSFER_NONE: return put_keys(source, request);
    case TRANSFER_IMAGE: return put_image_chunk(source);
    case TRANSFER_STRING:
        slot = request->slots[request->keys_sent - 1];
        store_lock(source->scope.store, slot);
        put_string_chunk(source, slot, request->hashes[request->keys_sent - 1]);
        store_unlock(source->scope.store, slot);
        break;
    case TRANSFER_IMAGE_END: end_image(source, request); break;
    case TRANSFER_WAITING: break;
    }
    return true;
}

/* The follower asks for no piece of the walk, so its window does not limit
 * them. But it answers the end of an image, even if none has begun. */
static bool
ask_for_receipt(struct repair_source *source)
{
    uint8_t kind = (uint8_t)source->piece.data[0];

    if ((kind != PIECE_KEYS && kind != PIECE_STRING_END) ||
        !log_order_is_walking(source->order))
        return true;
    source->piece.used = 0;
    wire_put_u8(&source->piece, PIECE_IMAGE_END);
    source->unanswered++;
    return send_piece(source);
}

uint64_t
repair_source_place(const struct repair_source *source)
{
    return log_order_place(source->order);
}

void
repair_source_pause_walk(struct repair_source *source, bool is_paused)
{
    source->is_walk_paused = is_paused;
}

enum repair_step
repair_source_step(struct repair_source *source)
{
    struct request *request = source->requests[source->first];

    if (source->count == 0 || source->transfer == TRANSFER_WAITING ||
        source->unanswered >= max_u64(source->count, UNANSWERED_MIN))
        return REPAIR_IDLE;
    if (log_order_is_walking(source->order)) {
        if (!source->is_walk_paused) log_order_advance(source->order);
    } else if (store_disk_bytes(source->scope.store) > 0) {
        read_ahead(source);
    }
    source->piece.used = 0;
    if (request->kind == ASK_KEYS) {
        if (!answer_keys(source, request)) return REPAIR_NO_VALUE;
        source->scope.counts->record_bytes += source->piece.used;
    } else {
        if (request->kind <= ASK_SLOTS) {
            put_digests(source, request);
        } else if (request->kind != ASK_VALUES ||
                   !answer_values(source, request)) {
            answer_range(source, request);
        }
        finish_request(source);
    }
    if (source->piece.used == 0)
        return source->is_walk_paused ? REPAIR_NO_VALUE : REPAIR_WORKED;
    return send_piece(source) && ask_for_receipt(source) ? REPAIR_WORKED
                                                         : REPAIR_ABANDONED;
}
