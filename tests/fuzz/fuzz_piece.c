/*
 * The commands of a window's piece, as HOLD and RUN decode them. An input is:
 *
 *     u8 the chosen commands | the piece
 */
#include "coord/state.h"
#include "coord/windows/piece.h"
#include "fuzz/lone_worker.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Return how many commands it has located. */
static uint32_t
locate(struct cmd_env *env, struct bytes piece, const struct bytes *chosen)
{
    const struct bytes args[WINDOW_ARGS] = {BYTES_LIT("kula.window")};
    struct coord *coord = env->coordinator->self;
    const struct piece_command *commands;
    uint32_t count, keys = 0;
    struct reply reply;
    struct cmd_call call = {.env = env,
                            .client = &coord->proxy,
                            .spec = cmd_find(args, WINDOW_ARGS),
                            .reply = &reply,
                            .store = env->shared->store};

    if (!piece_locate(coord, &call, piece, chosen)) return 0;
    reply_init(&reply);
    commands = piece_commands(coord, &count);
    for (uint32_t i = 0; i < count; i++) {
        struct cmd_call one = call;

        ASSERT(commands[i].first_key == keys);
        keys += commands[i].key_count;
        piece_focus(coord, &one, &call, &commands[i]);
        ASSERT(one.key.db < STORE_DBS);
        for (uint32_t arg = 0; arg < one.arg_count; arg++) {
            ASSERT(one.args[arg].data >= piece.data &&
                   one.args[arg].data + one.args[arg].size <=
                       piece.data + piece.size);
        }
    }
    ASSERT(count > 0 && keys == call.key_count);
    reply_deinit(&reply);
    return count;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct cmd_env *env = lone_worker();
    struct bytes chosen = bytes_of(data, 1), piece;
    const struct ledger empty = {0};
    uint32_t held, run, wanted = 0;

    if (size == 0) return 0;
    piece = bytes_of(data + 1, size - 1);
    held = locate(env, piece, NULL);
    run = locate(env, piece, &chosen);
    /* A piece that was held cannot refuse to run. */
    for (uint32_t i = 0; i < held; i++)
        wanted += window_has_chosen(chosen, i);
    ASSERT(held == 0 || run == wanted);
    ASSERT(
        !piece_has_moving_key(env->shared->store, &empty,
                              &(struct ledger_record){.note.commands = piece}));
    return 0;
}
