/*
 * catalog.h - named records that every node of a ring keeps, such as function
 * libraries. Use it for what is too large or too numerous for ring settings.
 *
 * The catalog is a last-writer-wins map. Changes and whole catalogs have one
 * encoding and merge in any order:
 *
 *     record   u8 kind | u8 1 if deleted | u64 version | bytes name | bytes
 * value file     "KULACAT1" | records | u64 XXH3 of the bytes before
 *
 * A deleted record with an empty name deletes all older records of its kind.
 *
 * Old tombstones are purged. CATALOG_TRIMMED has the version up to which that
 * was done. Of two catalogs, the one with the lower such version may have
 * missed those deletions. So its users and libraries up to the higher version
 * count only if the other has them too. A catalog must therefore have all
 * records up to that version (catalog_allow_trims). The records that a new node
 * brings are exempt (catalog_demote).
 *
 * Unknown kinds are kept. settings/catalog_sync.c saves and spreads the
 * catalog. All functions are thread-safe.
 */
#ifndef CLUSTER_MEMBER_CATALOG_H
#define CLUSTER_MEMBER_CATALOG_H

#include "base/buf.h"

#include <stdatomic.h>

/* The numbers are part of the bus and file formats. */
enum catalog_kind {
    CATALOG_FUNCTIONS = 1, /* script/functions.h */
    CATALOG_SCRIPTS = 2,   /* no records, only the time of SCRIPT FLUSH */
    CATALOG_USERS = 3,     /* command/acl/users.h */
    CATALOG_USER_FILES = 4,
    CATALOG_NODE_PASSWORDS = 5, /* command/acl/requirepass.h */
    CATALOG_RING_PASSWORD = 6,
    CATALOG_SENTINEL_PASSWORD = 7, /* command/acl/sentinel_password.h */
    CATALOG_EVICTION_RULES = 8,    /* settings/eviction_rules.h */
    CATALOG_TRIMMED = 9,  /* no records, only the version of a deletion */
    CATALOG_INDEXES = 10, /* command/search/definitions.h */
};

enum {
    /* Limits for a change. Concurrent changes may merge to four times this. */
    CATALOG_BYTES_MAX = 16 << 20,
    CATALOG_RECORDS_MAX = 8192,
    CATALOG_FILE_MAX = 5 * CATALOG_BYTES_MAX,
    CATALOG_TOMBSTONES_KEPT = 4096, /* the newest are never purged */
    CATALOG_TOMBSTONES_MAX = 6144,  /* any further ones count as records */
};

/* Reference-counted, and immutable but for its counts. */
struct catalog_record {
    _Atomic uint32_t references;
    _Atomic uint32_t repeats; /* see catalog_repeat(); of this process only */
    uint8_t kind;
    bool is_deleted;
    uint64_t version; /* Unix milliseconds, or above all versions seen */
    uint64_t hash;
    struct bytes name, value;
};

struct catalog;

struct catalog *catalog_new(void);
void catalog_free(struct catalog *catalog);

/* Append to a change, for catalog_merge(). Later entries outrank earlier ones.
 * catalog_delete() with an empty name deletes the whole kind. */
void catalog_put(struct catalog *catalog, struct buf *change,
                 enum catalog_kind kind, struct bytes name, struct bytes value,
                 int64_t wall_ms);
void catalog_delete(struct catalog *catalog, struct buf *change,
                    enum catalog_kind kind, struct bytes name, int64_t wall_ms);
/* Append a put of a record's present value. It reserves no version, so changes
 * that are never merged do not drive versions ahead of the clock. */
void catalog_put_again(struct catalog *catalog, struct buf *change,
                       const struct catalog_record *record, int64_t wall_ms);
/* Return true if the change is one put of a value that the catalog has, in any
 * version. Count it in that record, but do not merge it. */
bool catalog_repeat(struct catalog *catalog, struct bytes change);
/* After merging the change: append the records of this kind that have outranked
 * its own, and say something else. */
void catalog_encode_rivals(struct catalog *catalog, enum catalog_kind kind,
                           struct bytes change, struct buf *out);
/* Return false if the catalog would be above its limits after the change. */
bool catalog_has_room(struct catalog *catalog, struct bytes change);
/* Merge a change or another catalog, atomically. Malformed input changes
 * nothing and returns false. */
bool catalog_merge(struct catalog *catalog, struct bytes records);
/* On joining another ring: forget deletions, and let the other records lose to
 * any of that ring's. */
void catalog_demote(struct catalog *catalog);
/* Append puts that end the exemption of demoted records, once the ring has
 * them. They still lose to every other change. */
void catalog_put_adopted(struct catalog *catalog, struct buf *change);
/* The catalog has every record that all members, or a majority of them, had up
 * to these versions. Tombstones are purged up to the first, and those above
 * CATALOG_TOMBSTONES_MAX up to the second. Both start at 0. Return true if some
 * remain above that limit. */
bool catalog_allow_trims(struct catalog *catalog, uint64_t of_all,
                         uint64_t of_majority);
/* Until this process has compared it with a peer's, it may lack any record. */
void catalog_note_comparison(struct catalog *catalog);
bool catalog_is_compared(const struct catalog *catalog);
/* Remove a kind from this node only. Peers that have it will send it again. */
void catalog_forget(struct catalog *catalog, enum catalog_kind kind);

/* Rises with every change; starts at 0. */
uint64_t catalog_generation(const struct catalog *catalog);
/* Equal catalogs have equal digests. An empty one has 0. */
uint64_t catalog_digest(struct catalog *catalog);
/* The version of the last deletion of the whole kind, or 0. */
uint64_t catalog_floor(struct catalog *catalog, enum catalog_kind kind);
/* The highest version of a kind, including deletions, or 0. */
uint64_t catalog_newest(struct catalog *catalog, enum catalog_kind kind);
/* The highest version of any kind, in a catalog or in encoded records. */
uint64_t catalog_last_version(struct catalog *catalog);
uint64_t catalog_last_version_in(struct bytes records);
/* Return a live record to release, or NULL. */
struct catalog_record *catalog_get(struct catalog *catalog,
                                   enum catalog_kind kind, struct bytes name);
/* Return true if the name has no live record, and a deletion has removed one or
 * may have: its own, that of the whole kind, or one that has been trimmed. */
bool catalog_is_deleted(struct catalog *catalog, enum catalog_kind kind,
                        struct bytes name);
/* Return the live records of a kind in order of name. Release each one, and
 * free the array. */
struct catalog_record **catalog_list(struct catalog *catalog,
                                     enum catalog_kind kind, size_t *count);
struct catalog_record *catalog_retain(struct catalog_record *record);
void catalog_release(struct catalog_record *record);

void catalog_encode_record(struct buf *out,
                           const struct catalog_record *record);
void catalog_encode(struct catalog *catalog, struct buf *out);
/* `out` must be empty. */
void catalog_encode_file(struct catalog *catalog, struct buf *out);
/* Find the records of a file. Return false if it is damaged. */
bool catalog_decode_file(struct bytes file, struct bytes *records);

#endif
