/*
 * A frame that lies whole in the bytes handed in is read where it lies. Only
 * an unfinished one at their end is kept, in link->in, which therefore never
 * holds more than one frame; the bytes that complete it are added and nothing
 * else, so that the next frame is again read in place.
 *
 *   bytes:   [ ..end of A | B whole | C whole | start of D.. ]
 *              to in, A     in place  in place  to in
 */
#include "bus/link.h"

#include "base/memory.h"
#include "bus/handshake.h"

enum {
    ROOM_STEP = 64 * 1024,     /* first room for an unfinished frame */
    ROOM_KEPT = 64 * 1024,     /* more is given back when it is empty */
    ROOM_BUSY = LINK_OUT_SOFT, /* the same for output, while it is needed */
    PAGE_LEAST = 4096,
    SKEW_EASE_MS = 10 * 1000, /* time in which skew_ms rises by 1 */
    CLOCK_STEP_MS = 1000,     /* a wall clock that moves by more was set */
    CLOCK_BACK_MS = 25,       /* likewise, if frames show that it went back */
};

void
link_init(struct link *link, const struct link_ring *ring, bool is_caller,
          const struct node_id *expected, const uint8_t nonce[LINK_NONCE_BYTES],
          int64_t now_ms)
{
    ASSERT(ring->secret_bytes <= LINK_SECRET_MAX);
    *link = (struct link){
        .state = LINK_NEW,
        .is_caller = is_caller,
        .ring = ring,
        .expects_peer = expected != NULL,
        .opened_ms = now_ms,
        .heard_ms = now_ms,
        .sent_ms = now_ms,
        .pinged_ms = now_ms,
    };
    if (expected != NULL) link->peer = *expected;
    memcpy(link->own_nonce, nonce, LINK_NONCE_BYTES);
}

void
link_deinit(struct link *link)
{
    buf_deinit(&link->in);
    skip_deinit(&link->skip);
    buf_deinit(&link->out);
    slice_queue_clear(&link->slices);
    link->out_at = 0;
}

void
link_start(struct link *link, int64_t now_ms, int64_t wall_ms)
{
    if (link->state == LINK_BROKEN) return;
    link->opened_ms = now_ms;
    handshake_start(link, now_ms, wall_ms);
}

void
link_break(struct link *link, const char *reason)
{
    size_t size;

    if (link->state == LINK_BROKEN) return;
    link->state = LINK_BROKEN;
    if (reason == NULL) return;
    size = strnlen(reason, LINK_REASON_MAX);
    memcpy(link->reason, reason, size);
    link->reason[size] = '\0';
}

const char *
link_refusal_text(enum link_refusal refusal)
{
    switch (refusal) {
    case LINK_REFUSED_NONE: return "not refused";
    case LINK_REFUSED_RING: return "another ring";
    case LINK_REFUSED_SECRET: return "a wrong secret";
    case LINK_REFUSED_VERSION: return "no version in common";
    case LINK_REFUSED_SELF: return "both nodes have the same id";
    case LINK_REFUSED_ID: return "unexpected node at this address";
    case LINK_REFUSED_FORMAT: return "protocol error";
    case LINK_REFUSED_TIME: return "the handshake took too long";
    case LINK_REFUSED_TWIN: return "another node has this id";
    case LINK_REFUSED_YIELDS:
        return "the node is withdrawing because its id is in use";
    case LINK_REFUSED_REPLICAS: return "another setting of replicas";
    }
    return "refused";
}

/* ---- clocks ---- */

/* Our wall time less the frame's; no overflow, whatever the peer claims. */
static int64_t
lateness_ms(uint64_t frame_wall_ms, int64_t wall_ms)
{
    const uint64_t most = INT64_MAX / 4;

    return wall_ms - (int64_t)min_u64(frame_wall_ms, most);
}

/* The id of link_tick()'s PING is the time at which it was sent. */
static void
note_round_trip(struct link *link, uint64_t ping_id, int64_t now_ms)
{
    int64_t took_ms;

    if (ping_id < (uint64_t)link->opened_ms || ping_id > (uint64_t)now_ms)
        return;
    took_ms = now_ms - (int64_t)ping_id + 1;
    if (link->round_trip_ms == 0 || took_ms < link->round_trip_ms)
        link->round_trip_ms = took_ms;
}

/*
 * A PONG was written after its PING was sent: it has come no longer than since
 * then, so the difference of the clocks is at least its lateness less that. A
 * clock that was set by little is found out by this.
 */
static void
note_pong(struct link *link, const struct frame *frame, int64_t now_ms,
          int64_t wall_ms)
{
    int64_t late_ms = lateness_ms(frame->wall_ms, wall_ms);

    link->ponged_id = frame->request_id;
    note_round_trip(link, frame->request_id, now_ms);
    if (frame->request_id != (uint64_t)link->pinged_ms) return;
    if (now_ms < link->pinged_ms || !link->has_skew) return;
    late_ms -= now_ms - link->pinged_ms;
    if (late_ms > link->skew_ms) link->skew_ms = late_ms;
}

/*
 * The smallest lateness is the difference of the clocks and the shortest way.
 * It rises slowly by itself, for clocks that drift apart, and follows a clock
 * that was set: ours is seen beside the monotonic one, the peer's by times
 * that go back, since frames come in the order in which they were written. By
 * how much is not known, as time went on meanwhile: the frame counts as fresh.
 */
static void
note_wall(struct link *link, const struct frame *frame, int64_t now_ms,
          int64_t wall_ms)
{
    int64_t late_ms = lateness_ms(frame->wall_ms, wall_ms);
    int64_t peer_ms = wall_ms - late_ms;
    int64_t own_ms = wall_ms - now_ms;
    int64_t own_step = own_ms - link->own_wall_ms;
    int64_t back_ms = link->peer_wall_ms - peer_ms;

    link->peer_wall_ms = peer_ms;
    link->own_wall_ms = own_ms;
    if (!link->has_skew) {
        link->has_skew = true;
        link->skew_ms = late_ms;
        link->skew_eased_ms = now_ms;
        return;
    }
    if (own_step > CLOCK_STEP_MS || own_step < -CLOCK_STEP_MS)
        link->skew_ms += own_step;
    if (back_ms > CLOCK_BACK_MS) link->skew_ms = late_ms;
    if (now_ms - link->skew_eased_ms >= SKEW_EASE_MS) {
        link->skew_ms += (now_ms - link->skew_eased_ms) / SKEW_EASE_MS;
        link->skew_eased_ms = now_ms;
    }
    if (late_ms < link->skew_ms) link->skew_ms = late_ms;
}

int64_t
link_frame_age_ms(const struct link *link, const struct frame *frame,
                  int64_t wall_ms)
{
    int64_t late_ms = lateness_ms(frame->wall_ms, wall_ms);

    if (!link->has_skew || late_ms < link->skew_ms) return 0;
    return late_ms - link->skew_ms;
}

int64_t
link_silence_ms(const struct link *link, int64_t now_ms)
{
    int64_t since_ms =
        link->asked_ms > link->patient_ms ? link->asked_ms : link->patient_ms;

    if (link->asked_ms == 0 || now_ms < since_ms) return 0;
    return now_ms - since_ms;
}

void
link_excuse(struct link *link, int64_t now_ms)
{
    if (link->asked_ms == 0 || link->is_excused) return;
    if (link->patient_ms < now_ms) link->patient_ms = now_ms;
    link->is_excused = link->pinged_ms >= link->asked_ms;
}

/* ---- writing ---- */

static size_t
buffered(const struct link *link)
{
    return link->out.used - link->out_at + link->slices.bytes;
}

void
link_end_batch(struct link *link)
{
    if (link->batch_parts == 0) return;
    link->batch_parts = 0;
    frame_end(&link->out, link->batch);
}

void
link_refuse(struct link *link, enum link_refusal refusal, const char *reason,
            int64_t wall_ms)
{
    if (link->state != LINK_OPEN) return;
    link_end_batch(link);
    handshake_refuse(link, refusal, reason, wall_ms);
}

static NOINLINE void
begin_batch(struct link *link, int64_t wall_ms)
{
    struct frame batch = {.type = FRAME_BATCH, .wall_ms = (uint64_t)wall_ms};

    link->batch = frame_begin(&link->out, &batch);
    link->batch_wall_ms = wall_ms;
}

size_t
link_begin(struct link *link, struct frame *frame, int64_t wall_ms)
{
    ASSERT(link->state == LINK_OPEN || link->state == LINK_BROKEN);
    if (link_unsent(link) > LINK_OUT_HARD + link->out_largest)
        link_break(link, "send buffer limit reached: the peer is not reading");
    frame->wall_ms = (uint64_t)wall_ms;
    if (!frame_is_batched(frame->type)) {
        link_end_batch(link);
        return frame_begin(&link->out, frame);
    }
    if (link->batch_wall_ms != wall_ms)
        link_end_batch(link); /* it was not sent */
    if (link->batch_parts == 0) begin_batch(link, wall_ms);
    link->batch_parts++;
    return frame_part_begin(&link->out, frame);
}

/* Takes back what was begun there. */
static void
drop_from(struct link *link, size_t place)
{
    link->out.used = place;
    if (link->batch_parts == 0) return;
    link->batch_parts--;
    if (link->batch_parts == 0) link->out.used = link->batch;
}

static void
note_size(struct link *link, size_t size, int64_t now_ms)
{
    if (size > link->out_largest) link->out_largest = size;
    if (LIKELY(size < LINK_LARGE)) return;
    if (link->patient_ms < now_ms) link->patient_ms = now_ms;
    link->patient_ms += (int64_t)(size / LINK_LARGE_PER_MS);
}

/* A batch ends with its first slice, so a checksum covers at most one. */
static void
end_with_slice(struct link *link, size_t place, struct slice tail)
{
    if (link->batch_parts > 0) {
        frame_part_end_before(&link->out, place, tail.bytes.size);
        link->batch_parts = 0;
        place = link->batch;
    }
    frame_end_before(&link->out, place, tail.bytes);
    slice_queue_add(&link->slices, link->out.used - link->out_at, tail);
}

static ALWAYS_INLINE void
end_frame(struct link *link, size_t place, const struct slice *tail,
          bool is_asking, int64_t now_ms)
{
    struct buf *out = &link->out;
    bool is_part = link->batch_parts > 0;
    size_t size = out->used - place + (tail != NULL ? tail->bytes.size : 0);

    ASSERT(place >= link->out_at);
    if (size > FRAME_PAYLOAD_MAX - FRAME_BATCH_BYTES)
        link_break(link, "a frame is too large to be sent");
    if (link->state != LINK_OPEN) { /* perhaps since link_begin */
        drop_from(link, place);
        return;
    }
    note_size(link, size, now_ms);
    if (tail != NULL) {
        end_with_slice(link, place, *tail);
    } else if (is_part) {
        frame_part_end(out, place);
        if (link->batch_parts == FRAME_BATCH_PARTS ||
            out->used - link->batch >= FRAME_BATCH_BYTES) {
            link_end_batch(link);
        }
    } else {
        frame_end(out, place);
    }
    link->sent_ms = now_ms;
    if (!is_asking) return;
    link->last_ask_ms = now_ms > 0 ? now_ms : 1;
    if (link->asked_ms == 0) link->asked_ms = link->last_ask_ms;
}

void
link_end(struct link *link, size_t place, bool is_asking, int64_t now_ms)
{
    end_frame(link, place, NULL, is_asking, now_ms);
}

void
link_end_with(struct link *link, size_t place, struct slice tail,
              bool is_asking, int64_t now_ms)
{
    end_frame(link, place, &tail, is_asking, now_ms);
}

static void
write_empty(struct link *link, enum frame_type type, uint64_t request_id,
            bool is_asking, int64_t now_ms, int64_t wall_ms)
{
    struct frame frame = {.type = (uint8_t)type, .request_id = request_id};
    size_t place = link_begin(link, &frame, wall_ms);

    link_end(link, place, is_asking, now_ms);
}

/* Something may still be awaited: the link does not see which answer belongs to
 * which question. */
static bool
is_awaiting(const struct link *link, int64_t now_ms)
{
    return link->asked_ms != 0 || (link->last_ask_ms != 0 &&
                                   now_ms - link->last_ask_ms < LINK_ASKED_MS);
}

static void
ping(struct link *link, int64_t now_ms, int64_t wall_ms)
{
    int64_t last_ask_ms = link->last_ask_ms;

    link->pinged_ms = now_ms;
    link->wants_clock = false;
    write_empty(link, FRAME_PING, (uint64_t)now_ms, true, now_ms, wall_ms);
    /* a PING is answered at once: its PONG leaves nothing to be awaited */
    link->last_ask_ms = last_ask_ms;
}

/* Regrowing the buffer in each turn would copy every large value again. */
static void
release_output(struct link *link)
{
    if (link->out.used == 0 &&
        link->out.room > max_u64(ROOM_KEPT, 4 * link->out_peak))
        buf_deinit(&link->out);
    link->out_peak = 0;
}

void
link_tick(struct link *link, int64_t now_ms, int64_t wall_ms)
{
    int64_t quiet_ms;

    if (link->state == LINK_BROKEN) return;
    /* how long it may take to connect is the connection's business */
    if (link->state == LINK_NEW && link->is_caller) return;
    if (link->state != LINK_OPEN) {
        if (now_ms - link->opened_ms < LINK_GREETING_MS + link->grace_ms)
            return;
        handshake_refuse(link, LINK_REFUSED_TIME, NULL, wall_ms);
        link->refusal = LINK_REFUSED_TIME;
        return;
    }
    release_output(link);
    quiet_ms = is_awaiting(link, now_ms) ? LINK_PING_MS : LINK_IDLE_PING_MS;
    /* the peer's own PINGs are heard, but owe no answer */
    if (now_ms - link->heard_ms < quiet_ms &&
        link_silence_ms(link, now_ms) < LINK_PING_MS &&
        !(link->wants_clock && now_ms - link->pinged_ms >= LINK_CLOCK_MS))
        return;
    if (now_ms - link->pinged_ms >= LINK_PING_MS) ping(link, now_ms, wall_ms);
}

bool
link_confirm(struct link *link, int64_t since_ms, int64_t now_ms,
             int64_t wall_ms)
{
    if (link->heard_ms > since_ms) return true;
    if (link->state == LINK_OPEN && link->pinged_ms <= since_ms)
        ping(link, now_ms, wall_ms);
    return false;
}

void
link_ping(struct link *link, uint64_t id, int64_t now_ms, int64_t wall_ms)
{
    ASSERT(id & LINK_PING_OWN);
    if (link->state == LINK_OPEN)
        write_empty(link, FRAME_PING, id, true, now_ms, wall_ms);
}

static bool
is_output_held(const struct link *link)
{
    return link->tls_switch >= LINK_SWITCH_SENT;
}

void
link_offer_tls(struct link *link, int64_t now_ms, int64_t wall_ms)
{
    if (link->state != LINK_OPEN || !link->is_caller || is_output_held(link))
        return;
    link->tls_switch = LINK_SWITCH_OFFERED;
    write_empty(link, FRAME_TLS_OFFER, 0, false, now_ms, wall_ms);
}

static void
write_switch(struct link *link, enum link_switch next, int64_t now_ms,
             int64_t wall_ms)
{
    write_empty(link, FRAME_TLS_SWITCH, 0, true, now_ms, wall_ms);
    link->plain_unsent = buffered(link);
    link->tls_switch = next;
}

void
link_switched(struct link *link)
{
    ASSERT(link_is_switching(link));
    link->tls_switch = LINK_SWITCH_NONE;
    link->accepts_tls = false;
}

uint32_t
link_pieces(struct link *link, struct bytes *pieces, uint32_t room)
{
    link_end_batch(link);
    return slice_queue_pieces(
        &link->slices, buf_rest(&link->out, link->out_at),
        is_output_held(link) ? link->plain_unsent : SIZE_MAX, pieces, room);
}

static NOINLINE struct bytes
first_piece(struct link *link)
{
    struct bytes piece;

    return link_pieces(link, &piece, 1) > 0 ? piece : bytes_of(NULL, 0);
}

struct bytes
link_output(struct link *link)
{
    if (UNLIKELY(link->slices.bytes > 0 || is_output_held(link)))
        return first_piece(link);
    link_end_batch(link);
    return buf_rest(&link->out, link->out_at);
}

void
link_sent(struct link *link, size_t bytes)
{
    struct buf *out = &link->out;

    ASSERT(bytes <= buffered(link) && link->batch_parts == 0);
    link->sent_bytes += bytes;
    if (UNLIKELY(is_output_held(link))) link->plain_unsent -= bytes;
    if (UNLIKELY(link->slices.bytes > 0))
        bytes = slice_queue_skip(&link->slices, bytes);
    link->out_at += bytes;
    if (buffered(link) == 0) {
        link->out_at = link->out_largest = 0;
        link->out_peak = max_u64(link->out_peak, out->used);
        out->used = 0;
        if (out->room > ROOM_BUSY) buf_deinit(out);
    } else if (link->out_at > ROOM_KEPT && link->out_at >= out->used / 2) {
        /* moves no more bytes than were sent since the last move */
        out->used -= link->out_at;
        memmove(out->data, out->data + link->out_at, out->used);
        link->out_at = 0;
    }
}

size_t
link_hand_over(struct link *link, struct buf *to, struct slice_queue *slices)
{
    size_t at = link->out_at;

    ASSERT(link_may_interject(link) && link->batch_parts == 0);
    ASSERT(to->room == 0 && slices->bytes == 0);
    link->handed_over = buffered(link);
    link->sent_bytes += link->handed_over;
    *slices = link->slices;
    link->slices = (struct slice_queue){0};
    *to = link->out;
    link->out = (struct buf){0};
    link->out_at = 0;
    return at;
}

/* ---- reading ---- */

static void
note_sign(struct link *link)
{
    link->asked_ms = 0;
    link->is_excused = false;
    link->signs++;
}

static void
bad_frame(struct link *link, const char *reason, int64_t wall_ms)
{
    link_end_batch(link);
    handshake_refuse(link, LINK_REFUSED_FORMAT, reason, wall_ms);
}

static void
on_batch(struct link *link, const struct link_events *events,
         const struct frame *batch, int64_t wall_ms)
{
    struct frame parts[FRAME_BATCH_PARTS];
    struct bytes rest = batch->payload;
    uint32_t count = 0, i;

    while (count < FRAME_BATCH_PARTS && rest.size > 0 &&
           frame_part_read(batch, &rest, &parts[count])) {
        count++;
    }
    events->on_batch(events->self, link, parts, count);
    for (i = 0; i < count && link->state == LINK_OPEN; i++) {
        if (!frame_is_known(parts[i].type)) continue;
        events->on_frame(events->self, link, &parts[i]);
    }
    if (rest.size > 0 && link->state == LINK_OPEN)
        bad_frame(link, "malformed batch", wall_ms);
    events->on_batch(events->self, link, NULL, 0);
}

static void
on_tls_frame(struct link *link, uint8_t type, int64_t now_ms, int64_t wall_ms)
{
    if (type == FRAME_TLS_OFFER) {
        if (link->accepts_tls && !link->is_caller && !is_output_held(link))
            write_switch(link, LINK_SWITCH_SENT, now_ms, wall_ms);
    } else if (link->tls_switch == LINK_SWITCH_OFFERED) {
        write_switch(link, LINK_SWITCH_AGREED, now_ms, wall_ms);
    } else if (link->tls_switch == LINK_SWITCH_SENT) {
        link->tls_switch = LINK_SWITCH_AGREED;
    } else {
        bad_frame(link, "a change to TLS that was not offered", wall_ms);
    }
}

/* A frame of an OPEN link. */
static void
on_open_frame(struct link *link, const struct link_events *events,
              const struct frame *frame, int64_t now_ms, int64_t wall_ms)
{
    note_wall(link, frame, now_ms, wall_ms);
    if (frame->type != FRAME_PING) note_sign(link);
    switch (frame->type) {
    case FRAME_HELLO:
    case FRAME_CHALLENGE:
    case FRAME_PROOF:
    case FRAME_WELCOME: bad_frame(link, "a second handshake", wall_ms); break;
    case FRAME_PING:
    case FRAME_PONG:
        if (frame->payload.size > 0)
            bad_frame(link, "a PING or PONG with a payload", wall_ms);
        else if (frame->type == FRAME_PING)
            write_empty(link, FRAME_PONG, frame->request_id, false, now_ms,
                        wall_ms);
        else
            note_pong(link, frame, now_ms, wall_ms);
        break;
    case FRAME_PROGRESS: break;
    case FRAME_TLS_OFFER:
    case FRAME_TLS_SWITCH:
        on_tls_frame(link, frame->type, now_ms, wall_ms);
        break;
    case FRAME_BUSY:
        link->busy_ms = now_ms;
        link->last_ask_ms = now_ms; /* PING early if these frames stop */
        events->on_frame(events->self, link, frame);
        break;
    case FRAME_BATCH:
        link->wants_clock = true;
        on_batch(link, events, frame, wall_ms);
        break;
    default:
        if (frame_is_batched(frame->type))
            bad_frame(link, "frame type is only valid in a batch", wall_ms);
        else if (frame_is_known(frame->type))
            events->on_frame(events->self, link, frame);
        break;
    }
}

static void
on_frame(struct link *link, const struct link_events *events,
         const struct frame *frame, int64_t now_ms, int64_t wall_ms)
{
    if (frame->type == FRAME_REFUSED) {
        handshake_refused(link, frame->payload);
    } else if (link->state == LINK_OPEN) {
        on_open_frame(link, events, frame, now_ms, wall_ms);
    } else {
        handshake_frame(link, frame, now_ms, wall_ms);
        if (link->state != LINK_OPEN) return;
        note_wall(link, frame, now_ms, wall_ms);
        note_sign(link);
        link->pinged_ms = now_ms;
        events->on_open(events->self, link);
    }
}

static size_t
payload_max(const struct link *link)
{
    return link->state == LINK_OPEN ? FRAME_PAYLOAD_MAX : FRAME_HANDSHAKE_MAX;
}

static bool
grow_input(struct buf *in, size_t room)
{
    char *data = mem_try_resize(in->data, room);

    if (data == NULL) return false;
    in->data = data;
    in->room = room;
    return true;
}

/*
 * Keeps bytes of a frame that will have `whole` of them (0: not known yet).
 * Room follows what has arrived: at most four times that, and a step.
 */
static void
keep(struct link *link, struct bytes bytes, size_t whole)
{
    struct buf *in = &link->in;
    size_t used = in->used + bytes.size;
    size_t room = 4 * used + ROOM_STEP / 2;

    if (whole >= used && whole > ROOM_STEP / 2 && room > whole) room = whole;
    if (in->room < used && !grow_input(in, room)) {
        link_break(link, "no memory for a frame");
        return;
    }
    if (bytes.data != in->data + in->used)
        memcpy(in->data + in->used, bytes.data, bytes.size);
    in->used = used;
    if (used > FRAME_HEAD_BYTES) note_sign(link); /* no PING is as long */
}

/* Call it once for a large frame, when its start has arrived. A request that is
 * admitted gets all its memory now, so that the next one is judged beside it.
 */
static void
judge(struct link *link, const struct link_events *events, size_t whole)
{
    struct frame request;
    size_t size = skip_find_request(buf_bytes(&link->in), &request);

    if (size == 0 || events->admits == NULL) return;
    if (!events->admits(events->self, &request, size)) {
        skip_begin(&link->skip, buf_bytes(&link->in), whole);
    } else if (link->in.room < whole && !grow_input(&link->in, whole)) {
        link_break(link, "no memory for a frame");
    } else {
        for (size_t at = link->in.used; at < whole; at += PAGE_LEAST)
            link->in.data[at] = 0; /* make it resident */
    }
}

static void
keep_and_judge(struct link *link, const struct link_events *events,
               struct bytes bytes, size_t whole)
{
    size_t before = link->in.used;

    keep(link, bytes, whole);
    if (UNLIKELY(whole > LINK_LARGE) && before < SKIP_KEPT_BYTES &&
        link->in.used >= SKIP_KEPT_BYTES && link->in.used < whole)
        judge(link, events, whole);
}

/* Return the bytes that follow the skipped frame. */
static NOINLINE struct bytes
skip_more(struct link *link, const struct link_events *events,
          struct bytes bytes, int64_t now_ms, int64_t wall_ms)
{
    struct frame batch, request;

    bytes = skip_take(&link->skip, bytes);
    note_sign(link);
    if (link->skip.left > 0) return bytes;
    if (skip_end(&link->skip, buf_bytes(&link->in), &batch)) {
        (void)skip_find_request(buf_bytes(&link->in), &request);
        on_frame(link, events, &batch, now_ms, wall_ms);
        if (link->state == LINK_OPEN)
            events->on_skipped(events->self, link, &request);
    } else {
        bad_frame(link, "a damaged frame", wall_ms);
    }
    buf_deinit(&link->in);
    return bytes;
}

/* Adds to the unfinished frame what it still wants; what is left of the bytes
 * is returned, nothing if the frame is still not whole. */
static struct bytes
finish(struct link *link, const struct link_events *events, struct bytes bytes,
       int64_t now_ms, int64_t wall_ms)
{
    struct frame frame;
    size_t whole, want;
    enum frame_result result;

    if (UNLIKELY(link->skip.left > 0))
        return skip_more(link, events, bytes, now_ms, wall_ms);
    result =
        frame_read(buf_bytes(&link->in), payload_max(link), &frame, &whole);
    ASSERT(result == FRAME_MORE);
    want = (whole > 0 ? whole : FRAME_HEAD_BYTES) - link->in.used;
    if (want > bytes.size) want = bytes.size;
    keep_and_judge(link, events, bytes_of(bytes.data, want), whole);
    if (link->state == LINK_BROKEN) return bytes;
    bytes = bytes_of(bytes.data + want, bytes.size - want);

    result =
        frame_read(buf_bytes(&link->in), payload_max(link), &frame, &whole);
    if (result == FRAME_MORE) return bytes;
    if (link->in.room > ROOM_KEPT)
        link->in_block = slice_adopt(&link->in).block;
    if (result == FRAME_BAD)
        bad_frame(link, "a damaged frame", wall_ms);
    else
        on_frame(link, events, &frame, now_ms, wall_ms);
    link->in.used = 0;
    slice_release(link->in_block);
    link->in_block = NULL;
    return bytes;
}

/* Return the size of the frame that begins there, or 0 if it is not known. */
static size_t
frame_size(const struct link *link, struct bytes bytes)
{
    struct frame frame;
    size_t size;

    bytes.size = min_u64(bytes.size, FRAME_HEAD_BYTES - 1); /* no checksum */
    return frame_read(bytes, payload_max(link), &frame, &size) == FRAME_MORE
               ? size
               : 0;
}

size_t
link_lacks(const struct link *link, struct bytes bytes)
{
    size_t end = frame_size(link, buf_bytes(&link->in));

    if (end < link->in.used || link->skip.left > 0) return 0;
    end -= link->in.used;
    while (end < bytes.size) {
        size_t size =
            frame_size(link, bytes_of(bytes.data + end, bytes.size - end));

        if (size == 0) return 0;
        end += size;
    }
    return end - bytes.size;
}

/* Only a peer that has proved itself can announce so large a frame. */
char *
link_room(struct link *link, size_t *room)
{
    struct buf *in = &link->in;
    size_t whole = frame_size(link, buf_bytes(in));

    if (whole <= ROOM_STEP || link->skip.left > 0) return NULL;
    *room = min_u64(*room, whole - in->used);
    if (in->room - in->used < *room &&
        !grow_input(in, min_u64(whole, 4 * (in->used + *room))))
        return NULL;
    return in->data + in->used;
}

void
link_input(struct link *link, const struct link_events *events,
           struct bytes bytes, int64_t now_ms, int64_t wall_ms)
{
    if (bytes.size == 0 || link->state == LINK_BROKEN) return;
    link->heard_ms = now_ms;
    while (bytes.size > 0 && link->state != LINK_BROKEN) {
        struct frame frame;
        size_t used;

        if (UNLIKELY(link->tls_switch == LINK_SWITCH_AGREED)) {
            /* They would pass for the start of the encrypted stream. */
            link_break(link, "plain bytes after the change to TLS");
            return;
        }
        if (link->in.used > 0) {
            bytes = finish(link, events, bytes, now_ms, wall_ms);
            continue;
        }
        switch (frame_read(bytes, payload_max(link), &frame, &used)) {
        case FRAME_WHOLE:
            on_frame(link, events, &frame, now_ms, wall_ms);
            bytes = bytes_of(bytes.data + used, bytes.size - used);
            break;
        case FRAME_MORE: keep_and_judge(link, events, bytes, used); return;
        case FRAME_BAD: bad_frame(link, "a damaged frame", wall_ms); return;
        }
    }
}
