#include "storage/store/fetch.h"

#include "storage/object/checksum.h"
#include "storage/object/codec.h"
#include "storage/store/collections/cold_collection.h"
#include "storage/store/compression/compression.h"
#include "storage/store/entry.h"
#include "storage/store/observer.h"
#include "storage/store/slot.h"
#include "storage/store/table.h"
#include "storage/store/tier.h"

struct object *
fetch_object(struct store *store, struct found *found)
{
    struct object *object = place_object(found->place);

    if (object_is_cold_collection(object)) return cold_fetch(store, found);
    switch (object_location(object)) {
    case LOCATION_MEMORY: break;
    case LOCATION_DISK: object = store->tier->load(store, found); break;
    case LOCATION_OTHER_OWNERS: return NULL;
    }
    if (object != NULL && object_encoding(object) == ENCODING_COMPRESSED)
        object = compression_expand(store, found);
    return object;
}

struct object *
fetch_to_read(struct store *store, struct found *found)
{
    return codec_is_used(place_object(found->place))
               ? compression_copy(store, found)
               : fetch_object(store, found);
}

struct object *
fetch_from_record(struct store *store, struct found *found,
                  const struct record *record)
{
    struct object *object = place_object(found->place);

    if (record->kind != RECORD_VALUE || !record_is_plain_string(record) ||
        record->stamp.bits != object->stamp.bits ||
        checksum_of(record->value) != object->check) {
        return NULL;
    }
    object = entry_convert(store, found, FORM_PLAIN, record->value);
    if (object != NULL) /* replace the damaged copy in the log */
        observer_write(store, slot_index(store, found->slot), object);
    return object;
}
