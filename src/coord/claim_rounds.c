/*
 * Two rounds are usual, and three if the keys to GET depend on the order. More
 * are needed only while other clients keep changing which keys are claimed.
 */
#include "coord/claim_rounds.h"

#include "base/number.h"
#include "bus/wire.h"
#include "command/key_claims.h"
#include "coord/parts.h"
#include "coord/state.h"

enum { ROUNDS_MAX = 64 };

static void
add_round(struct parts *parts, const char *command, uint32_t db,
          const struct bytes *args, uint32_t arg_count, struct bytes names)
{
    struct wire_reader reader = wire_reader(names);
    struct part *part = parts_add(parts, RING_NOBODY);
    struct bytes word = bytes_str(command);
    char digits[NUMBER_INT_ROOM];
    int64_t count = 0;

    part->db = (uint8_t)db;
    parts_put_args(part, &word, 1);
    parts_put_args(part, args + 1, arg_count - 1);
    for (;; count++) {
        word = wire_bytes(&reader);
        if (reader.is_bad) break; /* at the end */
        parts_put_args(part, &word, 1);
    }
    word = bytes_of(digits, number_format_int(digits, count));
    parts_put_args(part, &word, 1);
}

struct outcome
claim_rounds_run(struct coord *coord, struct cmd_call *call,
                 const char *command)
{
    struct parts *parts;

    if (!op_keep_call(coord, call))
        return op_error(coord, coord->op, "ERR out of memory");
    op_note_slots(coord->op, call);
    parts = parts_new(JOIN_ROUNDS, call->client->proto);
    add_round(parts, command, call->client->db, call->args, call->arg_count,
              BYTES_LIT(""));
    return op_scatter(coord, coord->op, parts);
}

void
claim_rounds_continue(struct coord *coord, struct op *op)
{
    struct parts *parts = op->parts;
    struct buf *last = &parts->part[parts->count - 1].reply, asked = *last;

    if (parts->left > 0 || asked.used == 0 ||
        asked.data[0] != KEY_CLAIMS_REPLY.data[0]) {
        return;
    }
    *last = (struct buf){0};
    if (parts->count == ROUNDS_MAX) {
        buf_must_printf(last, "-TRYAGAIN the keys that the patterns name keep "
                              "changing\r\n");
    } else if (!op_decode_args(coord, buf_bytes(&op->args), op->arg_count)) {
        buf_must_printf(last, "-ERR out of memory\r\n");
    } else {
        add_round(parts,
                  key_claims_command(op->spec, coord->args, op->arg_count),
                  op->db, coord->args, op->arg_count, buf_rest(&asked, 1));
        parts->left = 1;
    }
    buf_deinit(&asked);
}
