/*
 * evict.h - choose entries to evict or to move to disk.
 */
#ifndef STORAGE_STORE_EVICTION_EVICT_H
#define STORAGE_STORE_EVICTION_EVICT_H

#include "storage/store/state.h"

/* One call's search for what may go. */
struct search {
    uint32_t policy;
    int64_t wall_ms;
    uint64_t seen, evicted; /* entries, by this call */
    uint64_t bytes;         /* of what it evicted */
    uint64_t disk_bytes;    /* the same, with what was on disk alone */
    uint64_t sweeps;        /* of both hands */
    uint32_t laps;          /* that the LRU hand has completed */
    uint32_t barren;        /* looks in a row that saw nothing to judge */
    bool (*may)(void *self, uint32_t slot); /* besides the hooks'; or NULL */
    void *self;
    uint64_t passed; /* slots that the hands have left since the last victim */
    bool is_requested; /* by store_evict_bytes, not by a local shortage */
    /* Give up after some laps without a victim, and rest the main hand. More
     * laps would cool the hot keys before anyone can read them again. */
    bool is_gentle;
    bool is_by_marks;  /* judge only the entries that candidates.h has marked */
    bool is_by_age;    /* rather than by heat; see heat.h */
    bool is_to_disk;   /* move values to disk instead of evicting keys */
    bool is_sparse;    /* collections take much of the memory, in few entries */
    bool is_hurried;   /* take any entry, however warm */
    bool spares_stubs; /* external entries are stubs; keep half of them */
    /* keep objects in this heap, which takes no memory; may be NULL */
    const struct mapped_heap *spares;
    uint64_t enough; /* a batch ends when `bytes` are as many; 0: by number */
};

/* Evict about `wanted` entries, or search->enough bytes. Returns the number
 * evicted, or `wanted` if the bytes were reached; 0 if nothing may be evicted.
 * The caller holds the evictor's lock. */
uint32_t evict_batch(struct store *store, struct search *search,
                     uint32_t wanted);
/* While memory fills, age the entries as eviction would, so that the first
 * victims are old ones. Also age the copies that other nodes evict, so that
 * their order outlasts a failover. The caller holds the evictor's lock. */
void evict_age(struct store *store, uint64_t data_bytes);
/* Return true if the policy allows evicting some key, whoever leads its slot.
 */
bool evict_has_candidates(const struct store *store, uint32_t policy);
/* Evict an entry whose value is on disk. Return false if the policy or the
 * hooks forbid it. The slot must be locked. */
bool evict_external(struct store *store, struct found *found, int64_t wall_ms);

#endif
