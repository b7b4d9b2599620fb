"""Django Channels: chat rooms with members on three application servers."""

import asyncio

from channels_redis.core import RedisChannelLayer

from common import url
from steady import repeat

LAYERS = [RedisChannelLayer([url(node)], expiry=600) for node in range(3)]


async def chat(number: int) -> object:
    room, message = f"room{number % 5}", {"type": "say", "number": number}
    members = {await layer.new_channel(): layer for layer in LAYERS}
    for channel, layer in members.items():
        await layer.group_add(room, channel)
    _, *heard = await asyncio.gather(
        LAYERS[number % 3].group_send(room, message),
        *(layer.receive(channel) for channel, layer in members.items()))
    assert heard == [message] * len(members), heard
    for channel, layer in members.items():
        await layer.group_discard(room, channel)
    return heard


if __name__ == "__main__":
    loop = asyncio.new_event_loop()
    repeat("channels", lambda number: loop.run_until_complete(chat(number)))
