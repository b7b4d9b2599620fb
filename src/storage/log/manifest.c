#include "storage/log/manifest.h"

#include "base/hash.h"
#include "base/memory.h"
#include "bus/wire.h"
#include "storage/log/frame.h"

#include <string.h>

#define MAGIC BYTES_LIT("KULALST1")

enum { CHECKSUM_BYTES = 8 };

void
manifest_deinit(struct manifest *manifest)
{
    mem_free(manifest->entries);
    *manifest = (struct manifest){0};
}

static uint32_t
lower_bound(const struct manifest *manifest, uint64_t id)
{
    uint32_t low = 0, high = manifest->count;

    while (low < high) {
        uint32_t middle = low + (high - low) / 2;

        if (manifest->entries[middle].id < id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct manifest_entry *
manifest_find(const struct manifest *manifest, uint64_t id)
{
    uint32_t at = lower_bound(manifest, id);

    if (at == manifest->count || manifest->entries[at].id != id) return NULL;
    return &manifest->entries[at];
}

void
manifest_put(struct manifest *manifest, const struct manifest_entry *entry)
{
    uint32_t at = lower_bound(manifest, entry->id);

    if (at == manifest->count || manifest->entries[at].id != entry->id) {
        manifest->entries = mem_must_array(manifest->entries,
                                           manifest->count + 1, sizeof(*entry));
        memmove(manifest->entries + at + 1, manifest->entries + at,
                (manifest->count - at) * sizeof(*entry));
        manifest->count++;
    }
    manifest->entries[at] = *entry;
}

void
manifest_remove(struct manifest *manifest, uint64_t first, uint64_t last)
{
    uint32_t before = manifest->count, i;

    manifest->count = 0;
    for (i = 0; i < before; i++) {
        struct manifest_entry entry = manifest->entries[i];

        if (entry.id < first || entry.id > last)
            manifest->entries[manifest->count++] = entry;
    }
}

const char *
manifest_state_name(enum manifest_state state)
{
    static const char *const names[] = {
        [MANIFEST_PRESENT] = "present",
        [MANIFEST_MISSING] = "missing",
        [MANIFEST_EMPTY] = "empty",
        [MANIFEST_TRUNCATED] = "truncated",
    };

    return names[state];
}

void
manifest_encode(const struct manifest *manifest, struct buf *out)
{
    uint32_t i;

    wire_put_raw(out, MAGIC);
    for (i = 0; i < manifest->count; i++) {
        const struct manifest_entry *entry = &manifest->entries[i];

        wire_put_u64(out, entry->id);
        wire_put_u64(out, entry->salt);
        wire_put_u64(out, entry->bytes);
        wire_put_u8(out, entry->has_end);
    }
    wire_put_u64(out, hash_plain(buf_bytes(out)));
}

bool
manifest_decode(struct manifest *manifest, struct bytes bytes)
{
    struct wire_reader reader;
    uint64_t previous = 0;

    *manifest = (struct manifest){0};
    if (bytes.size < MAGIC.size + CHECKSUM_BYTES) return false;
    bytes.size -= CHECKSUM_BYTES;
    if (hash_plain(bytes) !=
        bytes_little(bytes.data + bytes.size, CHECKSUM_BYTES))
        return false;
    reader = wire_reader(bytes);
    if (!bytes_equal(wire_take(&reader, MAGIC.size), MAGIC)) return false;
    while (!wire_is_done(&reader)) {
        struct manifest_entry entry = {.id = wire_u64(&reader)};
        uint8_t flags;

        entry.salt = wire_u64(&reader);
        entry.bytes = wire_u64(&reader);
        flags = wire_u8(&reader);
        if (reader.is_bad || flags > 1 || entry.id <= previous ||
            entry.id > UINT32_MAX || entry.bytes < LOG_HEAD_BYTES) {
            manifest_deinit(manifest);
            return false;
        }
        entry.has_end = flags != 0;
        manifest_put(manifest, &entry);
        previous = entry.id;
    }
    return true;
}
