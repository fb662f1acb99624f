"""Drives a server with the official MCP client, and prints what it got as JSON.

Usage: client.py auto|legacy CALLS COMMAND...
CALLS is a JSON list of [tool, arguments]. The tool `cancel` starts `run` and gives it up.
"""

import json
import os
import sys
from typing import Any

import anyio
from mcp import Client, StdioServerParameters


async def call(client: Client, tool: str, arguments: dict[str, Any]) -> dict[str, Any]:
    progress: list[float] = []

    async def note(done: float, _total: float | None, _message: str | None) -> None:
        progress.append(done)

    if tool == "cancel":
        with anyio.move_on_after(0.5) as scope:
            await client.call_tool("run", {})
        return {"text": f"cancelled: {scope.cancelled_caught}", "is_error": False}
    result = await client.call_tool(tool, arguments, progress_callback=note)
    return {"text": result.content[0].text, "is_error": bool(result.is_error), "progress": progress}


async def main(mode: str, calls: str, program: str, *arguments: str) -> None:
    server = StdioServerParameters(command=program, args=list(arguments), env=dict(os.environ))
    async with Client(server, mode=mode) as client:
        tools = (await client.list_tools()).tools
        seen = {
            "revision": client.protocol_version,
            "read_only": {tool.name: tool.annotations.read_only_hint for tool in tools},
            "answers": [await call(client, *asked) for asked in json.loads(calls)],
        }
    print(json.dumps(seen))


anyio.run(main, *sys.argv[1:])
