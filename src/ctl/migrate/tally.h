/*
 * tally.h - how many keys of each type were imported or exported.
 */
#ifndef CTL_MIGRATE_TALLY_H
#define CTL_MIGRATE_TALLY_H

#include "ctl/json.h"
#include "storage/object/value_type.h"

struct tally {
    uint64_t keys[VALUE_TYPE_COUNT]; /* by enum value_type */
    uint64_t libraries;
};

uint64_t tally_keys(const struct tally *tally);
/* "3 keys (2 string, 1 hash) and 1 function library" */
void tally_write(const struct tally *tally, struct buf *out);
void tally_json(const struct tally *tally, struct json *json);

#endif
