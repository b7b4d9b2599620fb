/* Coordinators that receive frames with damaged payloads. */
#include "unit/node/pump.h"

#include "base/rng.h"
#include "bus/wire.h"
#include "coord/one_set/flush_step.h"
#include "support/scaled.h"

enum { ROUNDS = 150, DAMAGE_ONE_IN = 8, EXTRA_BYTES = 8 };

static struct rng rng;
static uint32_t damaged_types; /* a bit for each enum frame_type */

static uint32_t
below(size_t bound)
{
    return (uint32_t)rng_below(&rng, bound);
}

/* Shorten or extend the payload, or change a byte. */
static void
put_damaged(struct buf *out, const struct frame *part)
{
    size_t size = part->payload.size, start = out->used;

    if (below(3) == 0) size = below(size + EXTRA_BYTES);
    for (size_t i = 0; i < size; i++)
        wire_put_u8(out, i < part->payload.size ? (uint8_t)part->payload.data[i]
                                                : (uint8_t)i);
    if (size == part->payload.size && size > 0)
        out->data[start + below(size)] = (char)below(below(2) == 0 ? 8 : 256);
    damaged_types |= 1u << part->type;
}

static void
put_parts(struct buf *out, const struct frame *batch)
{
    struct bytes rest = batch->payload;
    struct frame part;

    while (rest.size > 0 && frame_part_read(batch, &rest, &part)) {
        size_t place = frame_part_begin(out, &part);

        if (below(DAMAGE_ONE_IN) == 0) {
            put_damaged(out, &part);
        } else {
            wire_put_raw(out, part.payload);
        }
        frame_part_end(out, place);
    }
}

/* The coordinators' frames are the parts of batches. Checksums stay valid. */
static void
damage_batches(struct buf *bytes)
{
    struct buf out = {0};
    struct frame frame;
    size_t used;

    for (size_t at = 0; at < bytes->used; at += used) {
        size_t place;

        cr_assert(frame_read(buf_rest(bytes, at), FRAME_PAYLOAD_MAX, &frame,
                             &used) == FRAME_WHOLE);
        place = frame_begin(&out, &frame);
        if (frame.type == FRAME_BATCH) {
            put_parts(&out, &frame);
        } else {
            wire_put_raw(&out, frame.payload);
        }
        frame_end(&out, place);
    }
    buf_deinit(bytes);
    *bytes = out;
}

/* Several of these share a batch. */
#define INCR "*2\r\n$4\r\nINCR\r\n$2\r\ns#\r\n"

/* Each # becomes a random digit. */
static void
send_command(struct pump_client *client, const char *command)
{
    char line[128];
    int size = snprintf(line, sizeof(line), "%s\r\n", command);

    for (int i = 0; i < size; i++) {
        if (line[i] == '#') line[i] = (char)('0' + below(8));
    }
    worker_input(client->worker, client->session, line, (size_t)size);
    pump_flush(client);
}

static bool
is_all_answered(struct pump *pump)
{
    for (uint32_t i = 0; i < pump->client_count; i++) {
        if (pump->clients[i].session->client.ops != NULL) return false;
    }
    return true;
}

static void
send_any(struct pump *pump)
{
    static const char *const commands[] = {
        "SET s# # EX 100", "INCRBY s# #",      "DEL s# h#",
        "MGET s# s#",      "RENAME s# s#",     "HSET h# f# value",
        "HGET h# f#",      INCR INCR INCR INCR};
    struct pump_client *client = &pump->clients[below(PUMP_NODES)];

    send_command(client, commands[below(ARRAY_LEN(commands))]);
}

/* Only steady reads, with no write before them, travel in READS frames. */
static void
send_reads(struct pump *pump)
{
    static const char *const commands[] = {"GET s#", "HGET h# f#",
                                           "MGET s# s# s#"};

    for (uint32_t i = 0; i < PUMP_NODES; i++)
        send_command(&pump->clients[i], commands[below(ARRAY_LEN(commands))]);
}

/* `expected` has the types of frames that must have been damaged. */
static void
run_seeds(void (*send_round)(struct pump *pump), uint32_t expected)
{
    /* Seed 4 gives a transaction a time that no stamp can hold. */
    uint32_t seeds = is_full_run() ? SCALED(100, 20) : 4;
    struct pump pump;

    for (uint32_t seed = 1; seed <= seeds; seed++) {
        rng.state = seed;
        pump_start(&pump);
        for (uint32_t i = 0; i < PUMP_NODES; i++) {
            pump_run(&pump, i, 1, "");
            cr_assert(pump_until(&pump, pump_is_whole, 20000));
            (void)pump_client(&pump, i, i % PUMP_WORKERS);
        }
        pump_time(&pump, 3000);
        pump.alter = damage_batches;
        for (uint32_t i = 0; i < ROUNDS; i++) {
            send_round(&pump);
            pump_step(&pump);
        }
        pump.alter = NULL;
        cr_assert(pump_until(&pump, is_all_answered, 60000),
                  "seed %u leaves a command unanswered", seed);
        pump_end(&pump);
    }
    cr_expect(eq(u32, damaged_types & expected, expected));
}

CASE(damage, every_command_is_still_answered)
{
    run_seeds(send_any,
              1u << FRAME_REQUEST | 1u << FRAME_REPLY | 1u << FRAME_LEASE);
}

static void
send_unordered_reads(struct pump *pump)
{
    for (uint32_t i = 0; i < PUMP_NODES; i++)
        pump->clients[i].session->client.is_unordered = true;
    send_reads(pump);
}

CASE(damage, every_unordered_read_is_still_answered)
{
    run_seeds(send_unordered_reads, 1u << FRAME_READS | 1u << FRAME_REPLY);
}

CASE(damage, every_read_at_a_lease_holder_is_still_answered)
{
    run_seeds(send_reads, 1u << FRAME_PROVEN_READS | 1u << FRAME_REPLY);
}

static bool
reads_step(enum flush_phase phase, uint64_t floor)
{
    struct flush_step step;
    struct buf out = {0};
    bool is_read;

    wire_put_u8(&out, (uint8_t)phase);
    wire_put_varint(&out, 0);
    wire_put_u64(&out, 1);
    wire_put_u64(&out, 1);
    wire_put_u64(&out, floor);
    wire_put_bytes(&out, BYTES_LIT("12345678"));
    is_read = flush_step_read(buf_bytes(&out), &step);
    buf_deinit(&out);
    return is_read;
}

CASE(damage, a_flush_refuses_a_floor_that_no_record_can_hold)
{
    cr_expect(reads_step(FLUSH_FINISH, INT64_MAX));
    cr_expect(not(reads_step(FLUSH_FINISH, UINT64_C(1) << 63)));
    cr_expect(not(reads_step(FLUSH_DECIDE, UINT64_MAX)));
    cr_expect(reads_step(FLUSH_RELEASE, (uint64_t)FLUSH_REFUSED));
}
