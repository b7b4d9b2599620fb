#include "node/services/backup/backup_relay.h"

#include "base/memory.h"
#include "node/services/service/api.h"
#include "node/services/service/own_call.h"

enum {
    REQUESTS_BYTES = 16 * 1024,
    REPLIES_BYTES_MAX = 8 * 1024 * 1024, /* further ones are dropped */
    WORDS_MAX = 4,
    HEARTBEAT_MS = 1000,
    GUEST_TICKS = 100, /* without a letter; a stall of this node is one tick */
};

struct backup_relay {
    struct backup_child *child;
    uint64_t token;
    int64_t heartbeat_ms;
    struct buf requests, replies;
    bool was_asked[RING_NUMBERS];
};

struct backup_guest {
    struct session session; /* only its address matters */
    uint64_t token;
    uint32_t silent_ticks;
};

/* Both are NULL except during a SYNC. */
struct relay_ends {
    struct backup_relay *relay;
    struct backup_guest *guest;
};

static struct relay_ends *
state_of(const struct worker *worker)
{
    return worker_state(worker, SERVICE_BACKUP_RELAY);
}

static void
begin_reply(struct reply *reply, uint64_t id, int64_t count)
{
    reply_array(reply, count);
    reply_int(reply, (int64_t)id);
}

/* ---- The guest ---- */

static void
backup_relay_drop_guest(struct worker *worker)
{
    if (state_of(worker)->guest == NULL) return;
    backup_forget(worker, &state_of(worker)->guest->session);
    mem_free(state_of(worker)->guest);
    state_of(worker)->guest = NULL;
}

static void
backup_relay_tick(struct worker *worker)
{
    if (state_of(worker)->guest != NULL &&
        ++state_of(worker)->guest->silent_ticks > GUEST_TICKS)
        backup_relay_drop_guest(worker);
}

/* The relaying node has checked its client's permissions. */
static void
run_step(struct worker *worker, uint64_t token, struct bytes line,
         struct reply *reply)
{
    struct bytes words[WORDS_MAX] = {BYTES_LIT("kula.backup"), {line.data, 0}};
    struct cmd_call call = {.env = worker_env(worker),
                            .args = words,
                            .arg_count = 2,
                            .reply = reply,
                            .store = worker_shared(worker)->store};

    for (size_t at = 0; at < line.size; at++) {
        if (line.data[at] == ' ' && call.arg_count < WORDS_MAX) {
            words[call.arg_count++].data = line.data + at + 1;
        } else {
            words[call.arg_count - 1].size++;
        }
    }
    if (state_of(worker)->guest == NULL) {
        state_of(worker)->guest = mem_must_zero(sizeof(struct backup_guest));
        state_of(worker)->guest->token = token;
    } else if (state_of(worker)->guest->token != token) {
        reply_error(reply, BACKUP_BUSY);
        return;
    }
    call.client = &state_of(worker)->guest->session.client;
    backup_command(&call);
    if (!backup_is_owner(worker, &state_of(worker)->guest->session))
        backup_relay_drop_guest(worker);
}

static void
on_step(struct worker *worker, struct wire_reader *letter)
{
    uint16_t node = wire_u16(letter);
    struct mail_address from = {node, wire_u8(letter)};
    uint64_t token = wire_u64(letter), id = wire_u64(letter);
    struct bytes line = wire_rest(letter);
    struct reply reply;

    if (state_of(worker)->guest != NULL &&
        state_of(worker)->guest->token == token)
        state_of(worker)->guest->silent_ticks = 0;
    if (letter->is_bad || line.size == 0) return;
    reply_init(&reply);
    wire_put_u64(&reply.out, token);
    begin_reply(&reply, id, 2);
    run_step(worker, token, line, &reply);
    if (!reply.is_broken)
        (void)mail_send(worker, from, MAIL_BACKUP_REPLY, buf_bytes(&reply.out));
    reply_deinit(&reply);
}

/* ---- The relay ---- */

static void
drop_front(struct buf *buffer, size_t size)
{
    buffer->used -= size;
    if (size > 0) memmove(buffer->data, buffer->data + size, buffer->used);
}

static void
write_replies(struct worker *worker, struct bytes more)
{
    struct backup_relay *relay = state_of(worker)->relay;

    if (relay->replies.used < REPLIES_BYTES_MAX)
        wire_put_raw(&relay->replies, more);
    if (relay->replies.used == 0) return;
    drop_front(
        &relay->replies,
        node_effects(worker_node(worker))
            ->backup->write_child(relay->child, buf_bytes(&relay->replies)));
}

static void
backup_relay_on_letter(struct worker *worker, const struct letter *letter)
{
    struct wire_reader reader = wire_reader(letter->payload);

    if (letter->kind == MAIL_BACKUP_STEP) {
        on_step(worker, &reader);
    } else if (state_of(worker)->relay != NULL &&
               wire_u64(&reader) == state_of(worker)->relay->token) {
        write_replies(worker, wire_rest(&reader));
    }
}

static void
send_step(struct worker *worker, uint16_t node, uint64_t id, struct bytes line)
{
    struct mail_address to = {node != 0 ? node : mail_own_node(worker), 0};
    struct buf letter = {0};

    state_of(worker)->relay->was_asked[node] = true;
    wire_put_u16(&letter, mail_own_node(worker));
    wire_put_u8(&letter, (uint8_t)worker_index(worker));
    wire_put_u64(&letter, state_of(worker)->relay->token);
    wire_put_u64(&letter, id);
    wire_put_raw(&letter, line);
    (void)mail_send(worker, to, MAIL_BACKUP_STEP, buf_bytes(&letter));
    buf_deinit(&letter);
}

static void
tell_guests(struct worker *worker, struct bytes line)
{
    for (uint32_t node = 0; node < RING_NUMBERS; node++) {
        if (state_of(worker)->relay->was_asked[node])
            send_step(worker, (uint16_t)node, 0, line);
    }
}

static bool
can_reach(const struct worker *worker, uint16_t node)
{
    const struct ring *ring = worker_ring(worker);

    return node == 0 ||
           (ring != NULL && node < RING_NUMBERS &&
            (ring_view_health(ring_view(ring), node) & PEER_REACHABLE));
}

static void
take_request(struct worker *worker, uint16_t node, uint64_t id,
             struct bytes line)
{
    const struct bytes status[] = {BYTES_LIT("kula.status")};
    const struct bytes functions[] = {BYTES_LIT("function"), BYTES_LIT("list"),
                                      BYTES_LIT("withcode")};
    struct reply reply;

    reply_init(&reply);
    if (bytes_is_nocase(line, "status")) {
        begin_reply(&reply, id, 2);
        (void)own_call_run(worker, NULL, status, ARRAY_LEN(status), &reply);
    } else if (bytes_is_nocase(line, "functions")) {
        begin_reply(&reply, id, 2);
        (void)own_call_run(worker, NULL, functions, ARRAY_LEN(functions),
                           &reply);
    } else if (can_reach(worker, node)) {
        send_step(worker, node, id, line);
    } else {
        begin_reply(&reply, id, 1);
    }
    if (!reply.is_broken) write_replies(worker, buf_bytes(&reply.out));
    reply_deinit(&reply);
}

void
backup_relay_advance(struct worker *worker)
{
    struct backup_relay *relay = state_of(worker)->relay;

    write_replies(worker, BYTES_LIT(""));
    (void)node_effects(worker_node(worker))
        ->backup->read_child(relay->child, BACKUP_COMMANDS, &relay->requests);
    for (;;) {
        struct wire_reader reader = wire_reader(buf_bytes(&relay->requests));
        uint16_t node = wire_u16(&reader);
        uint64_t id = wire_u64(&reader);
        struct bytes line = wire_bytes(&reader);

        if (reader.is_bad) break;
        take_request(worker, node, id, line);
        drop_front(&relay->requests,
                   (size_t)(reader.at - relay->requests.data));
    }
    if (worker_env(worker)->now_ms < relay->heartbeat_ms) return;
    relay->heartbeat_ms = worker_env(worker)->now_ms + HEARTBEAT_MS;
    tell_guests(worker, BYTES_LIT(""));
}

void
backup_relay_begin(struct worker *worker, struct backup_child *child)
{
    const struct node_effects *effects = node_effects(worker_node(worker));
    struct backup_relay *relay = mem_must_zero(sizeof(*relay));

    relay->child = child;
    effects->random(effects->self, &relay->token, sizeof(relay->token));
    buf_must_reserve(&relay->requests, REQUESTS_BYTES);
    state_of(worker)->relay = relay;
}

void
backup_relay_end(struct worker *worker)
{
    tell_guests(worker, BYTES_LIT("END"));
    buf_deinit(&state_of(worker)->relay->requests);
    buf_deinit(&state_of(worker)->relay->replies);
    mem_free(state_of(worker)->relay);
    state_of(worker)->relay = NULL;
}

const struct service backup_relay_service = {
    .id = SERVICE_BACKUP_RELAY,
    .worker_bytes = sizeof(struct relay_ends),
    .tick = backup_relay_tick,
    .mail = {MAIL_BACKUP_STEP, MAIL_BACKUP_REPLY},
    .letter = backup_relay_on_letter,
    .stop = backup_relay_drop_guest,
};
