/*
 * The frame of a file or payload: header, opcodes and checksum.
 */
#include "storage/rdb/reader.h"

#include "storage/rdb/crc64.h"
#include "storage/rdb/decoder.h"
#include "storage/rdb/format.h"
#include "storage/rdb/module.h"

static void
decoder_deinit(struct decoder *decoder)
{
    buf_deinit(&decoder->key_room);
    buf_deinit(&decoder->name_room);
    buf_deinit(&decoder->value_room);
}

static void
read_header(struct rdb_input *input)
{
    char header[RDB_HEADER_BYTES];
    size_t at;

    rdb_input_copy(input, header, sizeof(header));
    at = !memcmp(header, "REDIS", 5) ? 5 : !memcmp(header, "VALKEY", 6) ? 6 : 0;
    for (; at > 0 && at < sizeof(header) && header[at] >= '0' &&
           header[at] <= '9';
         at++)
        input->version = input->version * 10 + (uint32_t)(header[at] - '0');
    if (!memcmp(header, "VCS", 3)) { /* Valkey Compressed Stream */
        (void)rdb_input_fail(
            input, RDB_TOO_NEW,
            "unsupported compression: " DECODER_TOO_NEW
            "Run CONFIG SET rdbcompression yes and SAVE there");
    } else if (at < sizeof(header) || input->version == 0) {
        (void)rdb_input_fail(input, RDB_CORRUPT, "not an RDB file");
    } else if (input->version > RDB_VERSION_MAX) {
        (void)rdb_input_fail(input, RDB_TOO_NEW,
                             "unsupported RDB version %u: " DECODER_TOO_NEW
                             "Use a later release of Kula",
                             input->version);
    }
}

/* Redis writes 0 with `rdbchecksum no`. */
static void
read_checksum(struct rdb_input *input)
{
    uint64_t computed = rdb_input_crc(input), stored;

    if (input->version < RDB_VERSION_CHECKSUM) return;
    stored = rdb_input_little(input, 8);
    if (stored != 0 && stored != computed)
        (void)rdb_input_fail(input, RDB_CORRUPT,
                             "wrong checksum: earlier bytes are damaged");
}

static void
skip_key_metadata(struct decoder *decoder)
{
    uint64_t classes = rdb_input_length(decoder->input);

    while (decoder_has_next(decoder, &classes)) {
        (void)rdb_input_little(decoder->input, 4);
        module_skip_fields(decoder);
    }
}

static void
skip_slot_import(struct decoder *decoder)
{
    uint64_t ranges;

    (void)rdb_input_string(decoder->input, &decoder->name_room);
    ranges = rdb_input_length(decoder->input);
    while (decoder_has_next(decoder, &ranges))
        decoder_skip_lengths(decoder, 2);
}

static void
read_aux(struct decoder *decoder)
{
    struct rdb_item item = {.kind = RDB_AUX};

    item.element.name = rdb_input_string(decoder->input, &decoder->name_room);
    decoder->is_backup |=
        bytes_equal(item.element.name, BYTES_LIT(RDB_AUX_BACKUP));
    item.element.value = rdb_input_string(decoder->input, &decoder->value_room);
    (void)decoder_emit(decoder, &item);
}

static void
read_library(struct decoder *decoder)
{
    struct rdb_item item = {.kind = RDB_LIBRARY};

    item.text = rdb_input_string(decoder->input, &decoder->value_room);
    (void)decoder_emit(decoder, &item);
}

static void
set_expiry(struct decoder *decoder, int64_t expire_ms)
{
    decoder->key.expire_ms = expire_ms > 0 ? expire_ms : 1;
}

static void
read_key(struct decoder *decoder, uint32_t type)
{
    if (!value_reader_check_type(decoder, type)) return;
    decoder->key.name = rdb_input_string(decoder->input, &decoder->key_room);
    value_reader_read(decoder, type);
    decoder->key.expire_ms = 0;
}

static void
read_record(struct decoder *decoder, uint32_t opcode)
{
    struct rdb_input *input = decoder->input;

    switch (opcode) {
    case RDB_OPCODE_SELECT: decoder->key.db = rdb_input_length(input); break;
    case RDB_OPCODE_EXPIRE_MS:
        set_expiry(decoder, (int64_t)rdb_input_little(input, 8));
        break;
    case RDB_OPCODE_EXPIRE_S:
        set_expiry(decoder, (int64_t)rdb_input_little(input, 4) * 1000);
        break;
    case RDB_OPCODE_AUX: read_aux(decoder); break;
    case RDB_OPCODE_LIBRARY: read_library(decoder); break;
    case RDB_OPCODE_MODULE_AUX: module_skip(decoder); break;
    case RDB_OPCODE_FREQUENCY: (void)rdb_input_little(input, 1); break;
    case RDB_OPCODE_IDLE: decoder_skip_lengths(decoder, 1); break;
    case RDB_OPCODE_DB_SIZE: decoder_skip_lengths(decoder, 2); break;
    case RDB_OPCODE_SLOT_INFO: decoder_skip_lengths(decoder, 3); break;
    case RDB_OPCODE_KEY_METADATA:
        if (input->version >= RDB_VERSION_VALKEY_9) {
            skip_slot_import(decoder);
        } else {
            skip_key_metadata(decoder);
        }
        break;
    default: read_key(decoder, opcode); break;
    }
}

/* Return true if it is a backup of Kula. The input holds any failure. */
static bool
read_file(struct rdb_input *input, rdb_visitor *visit, void *context)
{
    struct decoder decoder = {
        .input = input, .visit = visit, .context = context, .is_file = true};

    read_header(input);
    for (;;) {
        uint32_t opcode = (uint32_t)rdb_input_little(input, 1);

        if (!rdb_input_is_ok(input) || opcode == RDB_OPCODE_END) break;
        read_record(&decoder, opcode);
    }
    read_checksum(input);
    decoder_deinit(&decoder);
    return decoder.is_backup;
}

bool
rdb_read_file(struct rdb_input *input, rdb_visitor *visit, void *context)
{
    (void)read_file(input, visit, context);
    return rdb_input_is_ok(input);
}

/* `redis-cli --rdb -` cannot truncate its output, so the hexadecimal mark that
 * ends a diskless transfer stays behind the checksum. */
static void
skip_transfer_mark(struct rdb_input *input)
{
    uint32_t i;

    for (i = 0; i < RDB_MARK_BYTES && !rdb_input_is_at_end(input); i++) {
        char c = rdb_input_rest(input).data[0];

        if ((c < '0' || c > '9') && (c < 'a' || c > 'f')) return;
        (void)rdb_input_little(input, 1);
    }
}

bool
rdb_read_whole_file(struct rdb_input *input, rdb_visitor *visit, void *context)
{
    bool is_backup = read_file(input, visit, context);

    if (!rdb_input_is_ok(input)) return false;
    skip_transfer_mark(input);
    return is_backup || rdb_input_is_at_end(input) ||
           rdb_input_fail(
               input, RDB_CORRUPT,
               "more data follows the RDB data, as in an append-only file");
}

bool
rdb_open_payload(struct rdb_input *input, struct bytes payload)
{
    size_t size = payload.size - RDB_FOOTER_BYTES;

    *input = rdb_input_of_bytes(BYTES_LIT(""));
    if (payload.size >= RDB_FOOTER_BYTES) {
        input->chunk = bytes_of(payload.data, size);
        input->version = (uint32_t)bytes_little(payload.data + size, 2);
        if (input->version <= RDB_VERSION_MAX &&
            bytes_little(payload.data + size + 2, 8) ==
                crc64_update(0, bytes_of(payload.data, size + 2)))
            return true;
    }
    return rdb_input_fail(input, RDB_CORRUPT, "wrong version or checksum");
}

bool
rdb_read_payload(struct rdb_input *input, struct rdb_key key,
                 rdb_visitor *visit, void *context)
{
    struct decoder decoder = {
        .input = input, .visit = visit, .context = context, .key = key};
    uint32_t type = (uint32_t)rdb_input_little(input, 1);

    if (type == RDB_OPCODE_KEY_METADATA) {
        skip_key_metadata(&decoder);
        type = (uint32_t)rdb_input_little(input, 1);
    }
    if (value_reader_check_type(&decoder, type))
        value_reader_read(&decoder, type);
    decoder_deinit(&decoder);
    return rdb_input_require(input, rdb_input_is_at_end(input),
                             "end of payload");
}

bool
rdb_item_has_indexes(const struct rdb_item *item)
{
    if (item->kind == RDB_AUX)
        return bytes_equal(item->element.name, BYTES_LIT(RDB_AUX_INDEX));
    return item->kind == RDB_SKIPPED && item->skipped.key == NULL &&
           (strstr(item->skipped.what, "ft_index0") != NULL ||
            strstr(item->skipped.what, "Vk-Search") != NULL);
}
