#include "cluster/replication/log/sessions.h"

#include "base/memory.h"

/* Return the place of the first session whose id is not below `id`. */
static size_t
place_of(const struct set_sessions *sessions, uint32_t id)
{
    size_t low = 0, high = sessions->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (sessions->all[middle].id < id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static struct set_session *
find(const struct set_sessions *sessions, uint32_t id)
{
    size_t at = place_of(sessions, id);

    return at < sessions->count && sessions->all[at].id == id
               ? &sessions->all[at]
               : NULL;
}

static struct set_session *
find_or_add(struct set_sessions *sessions, uint32_t id)
{
    struct set_session *session = find(sessions, id);
    size_t at;

    if (session != NULL) return session;
    at = place_of(sessions, id);
    sessions->all =
        mem_must_array(sessions->all, sessions->count + 1, sizeof(*session));
    session = &sessions->all[at];
    memmove(session + 1, session, (sessions->count++ - at) * sizeof(*session));
    *session = (struct set_session){.id = id};
    return session;
}

enum { SEQUENCE_BYTES = 8 };

/* Return the reply, and point *head at its sequence. */
static inline struct bytes
split_item(const struct set_session *session, size_t at, struct bytes *head)
{
    const struct byte_queue_item *item = byte_queue_at(&session->replies, at);
    struct bytes all = bytes_of(item->data, item->size);

    if (UNLIKELY(item->size >= SLICE_MIN_BYTES)) {
        all = byte_queue_split(item, head).bytes;
        if (head->size > 0) return all;
    }
    *head = bytes_of(all.data, SEQUENCE_BYTES);
    return bytes_of(all.data + SEQUENCE_BYTES, all.size - SEQUENCE_BYTES);
}

static uint64_t
sequence_at(const struct set_session *session, size_t at)
{
    struct bytes head;

    (void)split_item(session, at, &head);
    return bytes_little(head.data, SEQUENCE_BYTES);
}

static struct bytes
reply_at(const struct set_session *session, size_t at)
{
    return split_item(session, at, &(struct bytes){0});
}

static void
add_reply(struct set_session *session, uint64_t sequence, uint64_t index,
          struct slice reply)
{
    char room[SEQUENCE_BYTES];
    struct bytes head;

    bytes_put_little(room, sequence, SEQUENCE_BYTES);
    head = bytes_of(room, sizeof(room));
    if (reply.block == NULL ||
        !byte_queue_try_push(&session->replies, index, head, reply.bytes,
                             reply.block))
        byte_queue_push(&session->replies, index, head, reply.bytes);
}

/* Requests usually run in order, which gives a reply's place at once. */
static bool
find_reply(const struct set_session *session, uint64_t sequence, size_t *at)
{
    size_t count = session->replies.count;

    if (sequence > session->highest || count == 0) return false;
    *at = sequence - sequence_at(session, 0);
    if (*at < count && sequence_at(session, *at) == sequence) return true;
    for (*at = count; (*at)-- > 0;) {
        if (sequence_at(session, *at) == sequence) return true;
    }
    return false;
}

/* Return true if the request that this one follows has run, or is released. */
static bool
has_its_turn(const struct set_session *session,
             const struct rset_request *request)
{
    struct bytes reply;
    size_t at;

    if (request->after <= max_u64(session->released, request->answered))
        return true;
    if (!find_reply(session, request->after, &at)) return false;
    reply = reply_at(session, at);
    return reply.size > 0 && reply.data[reply.size - 1] != RSET_REPLY_PARTIAL;
}

void
set_sessions_clear(struct set_sessions *sessions)
{
    for (size_t i = 0; i < sessions->count; i++)
        byte_queue_clear(&sessions->all[i].replies);
    mem_free(sessions->all);
    *sessions = (struct set_sessions){0};
}

void
set_sessions_record(struct set_sessions *sessions,
                    const struct set_entry *entry, struct shared_block *block)
{
    const struct rset_request *request = &entry->request;
    struct set_session *session;

    if (entry->kind == SET_ENTRY_SEAL) sessions->seal = entry->position;
    if (entry->kind != SET_ENTRY_REQUEST && entry->kind != SET_ENTRY_RELEASE)
        return;
    session = find_or_add(sessions, request->session);
    if (request->run < session->run) return;
    sessions->reply_bytes -= session->replies.bytes;
    if (request->run > session->run) {
        byte_queue_clear(&session->replies);
        *session = (struct set_session){.id = session->id, .run = request->run};
    }
    session->released = max_u64(session->released, request->answered);
    while (session->replies.count > 0 &&
           sequence_at(session, 0) <= session->released)
        byte_queue_pop(&session->replies);
    if (entry->kind == SET_ENTRY_REQUEST) {
        session->highest = max_u64(session->highest, request->sequence);
        add_reply(session, request->sequence, entry->position.index,
                  (struct slice){entry->reply, block});
    }
    sessions->reply_bytes += session->replies.bytes;
}

enum rset_admission
set_sessions_admit(const struct set_sessions *sessions,
                   const struct rset_request *request, size_t replies_max,
                   struct bytes *reply, uint64_t *index)
{
    static const struct set_session unknown;
    const struct set_session *session = find(sessions, request->session);
    size_t at;

    if (session == NULL || session->run < request->run) session = &unknown;
    if (request->run < session->run || request->sequence <= session->released ||
        request->since < sessions->mixed_tenure)
        return RSET_UNCERTAIN;
    if (find_reply(session, request->sequence, &at)) {
        *reply = reply_at(session, at);
        *index = byte_queue_at(&session->replies, at)->tag;
        return RSET_DUPLICATE;
    }
    if (sessions->seal.index > 0) {
        *index = sessions->seal.index;
        return RSET_SEALED;
    }
    if (!has_its_turn(session, request)) return RSET_EARLY;
    /* Over budget, a session continues once it has seen all of its replies. A
     * request that alone holds back `answered` cannot wait for that. */
    if (session->replies.bytes > replies_max && !request->is_urgent &&
        request->after != request->answered + 1 &&
        request->answered < session->highest &&
        /* If it was passed, only a first attempt can take a new number. */
        (request->sequence > session->highest || request->since == UINT64_MAX))
        return RSET_REFUSED;
    return RSET_EXECUTE;
}

void
set_sessions_write(const struct set_sessions *sessions, struct buf *out)
{
    wire_put_varint(out, sessions->mixed_tenure);
    wire_put_varint(out, sessions->seal.tenure);
    wire_put_varint(out, sessions->seal.index);
    for (size_t i = 0; i < sessions->count; i++) {
        const struct set_session *session = &sessions->all[i];

        wire_put_varint(out, session->id);
        wire_put_varint(out, session->run);
        wire_put_varint(out, session->released);
        wire_put_varint(out, session->highest);
        wire_put_varint(out, session->replies.count);
        for (size_t j = 0; j < session->replies.count; j++) {
            wire_put_varint(out, byte_queue_at(&session->replies, j)->tag);
            wire_put_varint(out, sequence_at(session, j));
            wire_put_bytes(out, reply_at(session, j));
        }
    }
}

static bool
read_session(struct set_sessions *sessions, struct wire_reader *in)
{
    uint64_t id = wire_varint(in), count;
    struct set_session *session;

    if (id > UINT32_MAX || place_of(sessions, (uint32_t)id) < sessions->count)
        return false;
    session = find_or_add(sessions, (uint32_t)id);
    session->run = wire_varint(in);
    session->released = wire_varint(in);
    session->highest = wire_varint(in);
    count = wire_varint(in);
    while (session->replies.count < count && !in->is_bad) {
        uint64_t index = wire_varint(in), sequence = wire_varint(in);

        add_reply(session, sequence, index,
                  (struct slice){wire_bytes(in), NULL});
    }
    sessions->reply_bytes += session->replies.bytes;
    return !in->is_bad;
}

bool
set_sessions_read(struct set_sessions *sessions, struct bytes bytes)
{
    struct wire_reader in = wire_reader(bytes);
    struct set_sessions read = {.mixed_tenure = wire_varint(&in)};

    read.seal.tenure = wire_varint(&in);
    read.seal.index = wire_varint(&in);
    while (!wire_is_done(&in)) {
        if (!read_session(&read, &in)) {
            set_sessions_clear(&read);
            return false;
        }
    }
    set_sessions_clear(sessions);
    *sessions = read;
    return true;
}
