/*
 * The elements of a stream, a JSON document and a Bloom filter are stored
 * formats.
 */
#include "play.h"

#include "storage/store/collections/collection_view.h"
#include "storage/types/stream.h"
#include "unit/bus/golden.h"

static bool
put_element(void *out, const struct element *element)
{
    wire_put_bytes(out, element->name);
    wire_put_bytes(out, element->value);
    return true;
}

static void
expect_golden(const char *name, const char *file)
{
    struct store *store = play_env()->shared->store;
    struct store_key key = store_key(store, 0, bytes_str(name));
    struct collection_view view;
    const struct collection *elements;
    struct buf out = {0};

    store_lock(store, key.slot);
    elements = collection_view_open(
        &view, store, store_get(store, &key, STORE_TOUCH, PLAY_START_MS));
    collection_walk(elements, 0, collection_count(elements), false, put_element,
                    &out);
    collection_view_close(&view);
    store_unlock(store, key.slot);
    cr_expect(golden_is(file, buf_bytes(&out)));
    buf_deinit(&out);
}

CASE(stream_format, elements_match_the_golden_file)
{
    play_begin();
    play("XADD s 5-1 f gone", "$3 5-1");
    play("XADD s 5-3 f 300", "$3 5-3");
    play("XADD s 6-0 f -2", "$3 6-0");
    play("XADD s 300-7 a x b \"\"", "$5 300-7");
    play("XTRIM s MAXLEN 3", ":1");
    play("XDEL s 6-0", ":1");
    play("XGROUP CREATE s g 0", "+OK");
    (void)play_run("XREADGROUP GROUP g c COUNT 1 STREAMS s >", NULL);
    expect_golden("s", "stream-elements");
    play_end();
}

CASE(json_format, rows_match_the_golden_file)
{
    play_begin();
    play(
        "JSON.SET j $ '{\"a\":[null,false,true,-2,300,18446744073709551615,"
        "1.5,\"x\",{}],\"b\":0,\"c\":0,\"d\":0,\"e\":0,\"f\":0,\"g\":0,\"h\":0,"
        "\"i\":0,\"j\":0,\"k\":0,\"l\":0,\"m\":0,\"n\":0,\"o\":0,\"p\":0,"
        "\"q\":7}'",
        "+OK");
    play(
        "JSON.DEL j \"$['c','d','e','f','g','h','i','j','k','l','m','n','o']\"",
        ":13");
    play("JSON.SET j $.b [[]]", "+OK");
    expect_golden("j", "json-rows");
    play_end();
}

CASE(bloom_format, blocks_match_the_golden_file)
{
    play_begin();
    play("BF.RESERVE b 0.25 1", "+OK");
    play("BF.ADD b one", ":1");
    play("BF.ADD b two", ":1");
    expect_golden("b", "bloom-blocks");
    play_end();
}
