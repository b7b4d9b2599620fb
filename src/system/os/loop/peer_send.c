/*
 * The output of connections to other nodes.
 *
 * The watchdog may add a frame only between two others, and cannot look at a
 * link's buffer, which a busy worker may be writing to. So when a socket takes
 * only a part of the output, the buffer moves from the link to peer->rest.
 * Either thread can send from there, and the end of it is a frame boundary.
 *
 *     socket <-- peer->rest <-- BUSY frames <-- the link's output
 */
#include "system/os/loop/loop_inside.h"

#include "bus/busy.h"
#include "system/os/loop/batch.h"

#include <sys/socket.h>

/* For one link in one round, so that the watchdog is on time for the others. */
enum { BUSY_SEND_BYTES = 256 * 1024 };
enum { PIECES_MAX = 128 }; /* of one send */

static_assert((int)PIECES_MAX <= (int)SPLICES_PIECES_MAX, "one sendmsg");

/* Return the number of bytes taken, or -1 if the connection is gone. */
static ssize_t
send_pieces(struct peer *peer, const struct bytes *pieces, uint32_t count)
{
    if (peer->tls != NULL) return tls_send(peer->tls, pieces, count);
    if (count == 0) return 0;
    return conn_send_pieces(peer->source.fd, pieces, count);
}

static size_t
rest_bytes(const struct peer *peer)
{
    return peer->rest.used - peer->rest_at + peer->rest_slices.bytes;
}

/* Return false if the connection is gone. */
static bool
send_rest(struct peer *peer, size_t limit)
{
    struct bytes pieces[PIECES_MAX];
    uint32_t count = slice_queue_pieces(&peer->rest_slices,
                                        buf_rest(&peer->rest, peer->rest_at),
                                        limit, pieces, PIECES_MAX);
    ssize_t sent = send_pieces(peer, pieces, count);

    if (sent < 0) return false;
    peer->rest_at += slice_queue_skip(&peer->rest_slices, (size_t)sent);
    if (rest_bytes(peer) == 0) {
        buf_deinit(&peer->rest);
        peer->rest_at = 0;
    }
    return true;
}

/* The socket took `sent` bytes of the link's output, whose first piece had
 * `size`. */
static void
note_sent(const struct loop *loop, struct peer *peer, size_t sent, size_t size)
{
    bool has_pieces = peer->link->slices.bytes > 0;

    if (sent > 0) link_sent(peer->link, sent);
    peer->is_full = has_pieces ? link_output(peer->link).size > 0 : sent < size;
    peer->is_watched = link_may_interject(peer->link);
    peer->sent_wall_ms = loop->wall_ms;
    if (UNLIKELY(peer->is_full) && peer->is_watched)
        peer->rest_at =
            link_hand_over(peer->link, &peer->rest, &peer->rest_slices);
}

static NOINLINE ssize_t
send_with_slices(struct peer *peer)
{
    struct bytes pieces[PIECES_MAX];

    return send_pieces(peer, pieces,
                       link_pieces(peer->link, pieces, PIECES_MAX));
}

static bool
send_locked(const struct loop *loop, struct peer *peer)
{
    struct bytes out;
    ssize_t sent;

    if (UNLIKELY(rest_bytes(peer) > 0) && !send_rest(peer, SIZE_MAX))
        return false;
    peer->link->handed_over = rest_bytes(peer);
    peer->is_full = rest_bytes(peer) > 0;
    if (peer->is_full) return true;
    out = link_output(peer->link);
    sent = UNLIKELY(peer->link->slices.bytes > 0)
               ? send_with_slices(peer)
               : send_pieces(peer, &out, out.size > 0);
    if (sent < 0) return false;
    note_sent(loop, peer, (size_t)sent, out.size);
    if (peer->tls != NULL && tls_has_unsent(peer->tls)) peer->is_full = true;
    return true;
}

bool
peer_send(struct loop *loop, struct peer *peer)
{
    bool is_there;

    lock_take(&loop->wire_lock);
    is_there = send_locked(loop, peer);
    lock_drop(&loop->wire_lock);
    return is_there;
}

void
peer_send_woken(struct loop *loop)
{
    struct batch_send sends[BATCH_MAX];
    struct peer *peers[BATCH_MAX], *peer = loop->woken_peers;
    uint32_t count = 0, i;

    if (peer == NULL || peer->next_woken == NULL) return;
    lock_take(&loop->wire_lock);
    for (; peer != NULL && count < BATCH_MAX; peer = peer->next_woken) {
        if (peer->link == NULL || peer->state != PEER_OPEN ||
            peer->tls != NULL || peer->is_full || rest_bytes(peer) > 0 ||
            peer->link->slices.bytes > 0)
            continue;
        sends[count].fd = peer->source.fd;
        sends[count].bytes = link_output(peer->link);
        if (sends[count].bytes.size > 0) peers[count++] = peer;
    }
    if (count < 2) count = 0;
    if (count > 0) batch_send(loop, sends, count);
    for (i = 0; i < count; i++) {
        if (sends[i].result > 0)
            note_sent(loop, peers[i], (size_t)sends[i].result,
                      sends[i].bytes.size);
    }
    lock_drop(&loop->wire_lock);
}

static bool
is_owed(const struct peer *peer, int64_t turn_ms)
{
    char byte;
    bool has_unread = recv(peer->source.fd, &byte, 1, MSG_PEEK) > 0;

    return busy_is_owed(turn_ms, atomic_load(&peer->heard_ms), has_unread);
}

void
peer_send_busy(struct loop *loop, int64_t turn_ms)
{
    struct peer *peer;

    /* Waiting for one worker would silence the others. */
    if (!lock_try(&loop->wire_lock)) return;
    for (peer = loop->peers; peer != NULL; peer = peer->next) {
        if (!peer->is_watched || !is_owed(peer, turn_ms)) continue;
        if (rest_bytes(peer) == 0) busy_write(&peer->rest, peer->sent_wall_ms);
        /* The worker meets the same error, and closes the connection. */
        (void)send_rest(peer, BUSY_SEND_BYTES);
    }
    lock_drop(&loop->wire_lock);
}
