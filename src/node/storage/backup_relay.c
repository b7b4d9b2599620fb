#include "node/storage/backup_relay.h"

#include "base/memory.h"
#include "node/inside.h"
#include "node/reports/own_call.h"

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

static void
begin_reply(struct reply *reply, uint64_t id, int64_t count)
{
    reply_array(reply, count);
    reply_int(reply, (int64_t)id);
}

/* ---- The guest ---- */

void
backup_relay_drop_guest(struct worker *worker)
{
    if (worker->backup_guest == NULL) return;
    backup_forget(worker, &worker->backup_guest->session);
    mem_free(worker->backup_guest);
    worker->backup_guest = NULL;
}

void
backup_relay_tick(struct worker *worker)
{
    if (worker->backup_guest != NULL &&
        ++worker->backup_guest->silent_ticks > GUEST_TICKS)
        backup_relay_drop_guest(worker);
}

/* The relaying node has checked its client's permissions. */
static void
run_step(struct worker *worker, uint64_t token, struct bytes line,
         struct reply *reply)
{
    struct bytes words[WORDS_MAX] = {BYTES_LIT("kula.backup"), {line.data, 0}};
    struct cmd_call call = {.env = worker->env,
                            .args = words,
                            .arg_count = 2,
                            .reply = reply,
                            .store = worker->node->shared.store};

    for (size_t at = 0; at < line.size; at++) {
        if (line.data[at] == ' ' && call.arg_count < WORDS_MAX) {
            words[call.arg_count++].data = line.data + at + 1;
        } else {
            words[call.arg_count - 1].size++;
        }
    }
    if (worker->backup_guest == NULL) {
        worker->backup_guest = mem_must_zero(sizeof(struct backup_guest));
        worker->backup_guest->token = token;
    } else if (worker->backup_guest->token != token) {
        reply_error(reply, BACKUP_BUSY);
        return;
    }
    call.client = &worker->backup_guest->session.client;
    backup_command(&call);
    if (!backup_is_owner(worker, &worker->backup_guest->session))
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

    if (worker->backup_guest != NULL && worker->backup_guest->token == token)
        worker->backup_guest->silent_ticks = 0;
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
    struct backup_relay *relay = worker->backup_relay;

    if (relay->replies.used < REPLIES_BYTES_MAX)
        wire_put_raw(&relay->replies, more);
    if (relay->replies.used == 0) return;
    drop_front(&relay->replies, worker->node->effects.backup->write_child(
                                    relay->child, buf_bytes(&relay->replies)));
}

void
backup_relay_on_letter(struct worker *worker, const struct letter *letter)
{
    struct wire_reader reader = wire_reader(letter->payload);

    if (letter->kind == MAIL_BACKUP_STEP) {
        on_step(worker, &reader);
    } else if (worker->backup_relay != NULL &&
               wire_u64(&reader) == worker->backup_relay->token) {
        write_replies(worker, wire_rest(&reader));
    }
}

static void
send_step(struct worker *worker, uint16_t node, uint64_t id, struct bytes line)
{
    struct mail_address to = {node != 0 ? node : mail_own_node(worker), 0};
    struct buf letter = {0};

    worker->backup_relay->was_asked[node] = true;
    wire_put_u16(&letter, mail_own_node(worker));
    wire_put_u8(&letter, (uint8_t)worker->index);
    wire_put_u64(&letter, worker->backup_relay->token);
    wire_put_u64(&letter, id);
    wire_put_raw(&letter, line);
    (void)mail_send(worker, to, MAIL_BACKUP_STEP, buf_bytes(&letter));
    buf_deinit(&letter);
}

static void
tell_guests(struct worker *worker, struct bytes line)
{
    for (uint32_t node = 0; node < RING_NUMBERS; node++) {
        if (worker->backup_relay->was_asked[node])
            send_step(worker, (uint16_t)node, 0, line);
    }
}

static bool
can_reach(const struct worker *worker, uint16_t node)
{
    const struct ring *ring = worker->node->ring;

    return node == 0 || (ring != NULL && node < RING_NUMBERS &&
                         (ring_view_health(ring->view, node) & PEER_REACHABLE));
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
    struct backup_relay *relay = worker->backup_relay;

    write_replies(worker, BYTES_LIT(""));
    (void)worker->node->effects.backup->read_child(
        relay->child, BACKUP_COMMANDS, &relay->requests);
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
    if (worker->env->now_ms < relay->heartbeat_ms) return;
    relay->heartbeat_ms = worker->env->now_ms + HEARTBEAT_MS;
    tell_guests(worker, BYTES_LIT(""));
}

void
backup_relay_begin(struct worker *worker, struct backup_child *child)
{
    const struct node_effects *effects = &worker->node->effects;
    struct backup_relay *relay = mem_must_zero(sizeof(*relay));

    relay->child = child;
    effects->random(effects->self, &relay->token, sizeof(relay->token));
    buf_must_reserve(&relay->requests, REQUESTS_BYTES);
    worker->backup_relay = relay;
}

void
backup_relay_end(struct worker *worker)
{
    tell_guests(worker, BYTES_LIT("END"));
    buf_deinit(&worker->backup_relay->requests);
    buf_deinit(&worker->backup_relay->replies);
    mem_free(worker->backup_relay);
    worker->backup_relay = NULL;
}
