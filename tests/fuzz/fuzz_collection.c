/*
 * Any bytes may arrive as an inline value, an image or change sets. Each is
 * merged or refused, the store stays sound, and what it holds can be exported.
 *
 * The input is rows of u8 kind | u8 size | payload, all for one key. Kinds 0 to
 * 3 are the inline types, 4 is an image, 5 its header alone, 6 change sets, and
 * 7 a deletion. The other bits of that byte give the record's stamp.
 */
#include "base/memory.h"
#include "unit/store/collections.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A few bytes can extend a string to 512 MiB. */
static bool
is_too_large(size_t size)
{
    return size > 4 * 1024 * 1024;
}

static struct record
record_of(uint8_t lead, struct bytes payload)
{
    uint32_t kind = lead & 7u;
    struct record record;

    record_begin(&record,
                 kind == 7   ? RECORD_TOMBSTONE
                 : kind == 6 ? RECORD_CHANGES
                             : RECORD_VALUE,
                 0, BYTES_LIT("k"), (struct stamp){(lead >> 3 << 8) | 7u});
    if (kind == 7) return record;
    record.value = payload;
    if (kind == 6) return record;
    record.form = kind < 4 ? FORM_INLINE : FORM_INDIRECT;
    record.is_raw = kind < 4 && (kind & 1);
    record.is_text = kind < 4 && (kind & 2);
    record.is_header = kind == 5;
    return record;
}

static void
check_export(struct store *store, const struct store_key *key)
{
    struct store *other = ring_store(1, 2);

    if (copy_key(store, other, "k", WALL, NULL) == STORE_STORED) {
        ASSERT(store_version(other, key) == store_version(store, key));
        ASSERT(store_ok(other));
    }
    store_free(other);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct wire_reader reader = wire_reader(bytes_of(data, size));
    struct store *store = ring_store(1, 1);
    struct store_key key = make_key(store, 0, "k");

    mem_set_fault(is_too_large);
    while (reader.at < reader.end) {
        uint8_t lead = wire_u8(&reader);
        struct record record =
            record_of(lead, wire_take(&reader, wire_u8(&reader)));
        struct buf bytes = {0};

        if (reader.is_bad) break;
        record_write(&bytes, &record);
        (void)merge_bytes(store, buf_bytes(&bytes), WALL, NULL);
        buf_deinit(&bytes);
        ASSERT(store_ok(store));
        (void)contents_digest(store, &key, WALL);
    }
    mem_set_fault(NULL);
    check_export(store, &key);
    store_free(store);
    return 0;
}
