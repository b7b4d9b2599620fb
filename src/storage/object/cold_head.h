/*
 * cold_head.h - the start of the value of an indirect collection that is on
 * disk. store/collections/cold_collection.h has the operations.
 */
#ifndef STORAGE_OBJECT_COLD_HEAD_H
#define STORAGE_OBJECT_COLD_HEAD_H

#include <stdint.h>

struct cold_head {
    uint32_t bytes;   /* of all pieces, at most UINT32_MAX */
    uint8_t type;     /* enum value_type */
    bool is_large;    /* collection_entry_is_large() */
    bool is_damaged;  /* the last read failed */
    bool lacks_floor; /* its next load must apply the slot's floor */
    uint64_t overlay_version;
    uint8_t header_bytes;
    char header[72]; /* of the image; the object omits the unused bytes */
};

#endif
