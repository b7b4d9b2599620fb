#include "bus/secrets.h"

#include "bus/proof.h"
#include "bus/wire.h"
#include "config/text_file.h"

#include <stdatomic.h>

/* Ignore what editors add to a secret. */
static struct bytes
normalize(struct bytes exact, char buffer[LINK_SECRET_MAX])
{
    struct bytes key;

    ASSERT(exact.size <= LINK_SECRET_MAX);
    key = text_file_normalize(exact, buffer);
    /* A secret of blanks must not match a node that has no secret. */
    if (key.size == 0) key = exact;
    if (key.size > 0) memmove(buffer, key.data, key.size);
    return bytes_of(buffer, key.size);
}

struct bytes
secrets_key(const struct link_ring *ring, uint32_t which,
            char buffer[LINK_SECRET_MAX])
{
    struct secrets *secrets = ring->secrets;
    struct secrets_entry added = {0};

    ASSERT(which < SECRETS_COUNT);
    if (secrets != NULL && which != SECRETS_OF_START) {
        lock_take(&secrets->lock);
        added = which == SECRETS_NEWEST ? secrets->newest : secrets->previous;
        lock_drop(&secrets->lock);
    }
    return normalize(added.size > 0
                         ? bytes_of(added.data, added.size)
                         : bytes_of(ring->secret, ring->secret_bytes),
                     buffer);
}

bool
secrets_is_newest(const struct link_ring *ring, struct bytes secret)
{
    char one[LINK_SECRET_MAX], other[LINK_SECRET_MAX];

    return bytes_equal(normalize(secret, one),
                       secrets_key(ring, SECRETS_NEWEST, other));
}

bool
secrets_add(const struct link_ring *ring, struct bytes secret)
{
    struct secrets *secrets = ring->secrets;

    ASSERT(secrets != NULL && secret.size > 0);
    if (secrets_is_newest(ring, secret)) return false;
    lock_take(&secrets->lock);
    secrets->previous = secrets->newest;
    memcpy(secrets->newest.data, secret.data, secret.size);
    secrets->newest.size = secret.size;
    atomic_fetch_add(&secrets->changes, 1);
    lock_drop(&secrets->lock);
    return true;
}

uint32_t
secrets_changes(const struct link_ring *ring)
{
    return ring->secrets != NULL ? atomic_load(&ring->secrets->changes) : 0;
}

uint64_t
secrets_fingerprint(const struct link *link)
{
    uint8_t proof[PROOF_BYTES] = {0};
    struct wire_reader reader = wire_reader(bytes_of(proof, sizeof(proof)));
    char buffer[LINK_SECRET_MAX];
    struct buf text = {0};
    bool is_made;

    wire_put_raw(&text, BYTES_LIT("kula fingerprint"));
    wire_put_raw(&text,
                 bytes_of(link->is_caller ? link->own_nonce : link->peer_nonce,
                          LINK_NONCE_BYTES));
    is_made = proof_make(secrets_key(link->ring, SECRETS_NEWEST, buffer),
                         buf_bytes(&text), proof);
    buf_deinit(&text);
    return is_made ? wire_u64(&reader) : UINT64_MAX;
}
