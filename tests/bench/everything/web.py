"""Times the students' web page in Chromium."""

import asyncio
import json
import sys
from collections.abc import Collection
from contextlib import closing
from pathlib import Path

from lms_desktop.client.home_access.pairing import offer_pairing
from lms_desktop.client.signin.signin import sign_in
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.gateway.site import prepare_site
from tests.bench.everything.web_practice import time_practice
from tests.bench.school_year.school import SchoolYear
from tests.bench.web.gateway_visit import _cpu_seconds, _cpu_since, _visit, _wait_until_idle
from tests.gateway.support import GatewayProcess, enable_gateway
from tests.support.fast_kdf import derive_quickly, use_kdf
from tests.web.chromium import open_phone, wait_until_cached

TABS = ("courses", "grades", "messages")
PRACTICE_SETS = (10, 100)
PRACTICE_STEPS = tuple(
    f"practice_{step}_{size}" for size in PRACTICE_SETS for step in ("open", "check", "next")
)
STEPS = ("first_load", "second_load", *TABS, *PRACTICE_STEPS)


class CountingRelay:
    """Counts the bytes between the browser and the gateway."""

    def __init__(self, port: int) -> None:
        self.port = port
        self.count = 0

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        async def copy(source: asyncio.StreamReader, target: asyncio.StreamWriter) -> None:
            with closing(target):
                while data := await source.read(1 << 16):
                    self.count += len(data)
                    target.write(data)
                    await target.drain()

        back, forth = await asyncio.open_connection("127.0.0.1", self.port)
        await asyncio.gather(copy(reader, forth), copy(back, writer), return_exceptions=True)


async def main(folder: Path, selected: Collection[str]) -> None:
    year = SchoolYear.load(folder)
    with closing(DemoNode("leader", folder / "leader", 0, 0, ())) as node:
        admin, student, teacher = [
            await sign_in(
                node.link, username=name, passphrase=year.passphrases[name], user_data=node.user_data
            )
            for name in ("admin", "student1", "teacher")
        ]
        async with open_phone(folder / "profile") as phone:
            with GatewayProcess(node.data, prepare_site()) as gateway:
                host, port = gateway.url.rstrip("/").rsplit(":", 1)
                relay = CountingRelay(int(port))
                server = await asyncio.start_server(relay.serve, "127.0.0.1", 0)
                url = f"{host}:{server.sockets[0].getsockname()[1]}"
                await enable_gateway(admin, url)

                def report(step: str, seconds: float, **more: int) -> None:
                    figures = {"ms": round(1000 * seconds), "kb": relay.count // 1000, **more}
                    relay.count = 0
                    if step in selected:
                        print(json.dumps({"step": step, **figures}), flush=True)

                page = await phone.new_page()
                shown, _fresh = await _visit(page, (await offer_pairing(student, label="Phone")).url)
                await wait_until_cached(page)
                await _wait_until_idle()
                report("first_load", shown)
                await page.close()
                page = await phone.new_page()
                await _wait_until_idle()
                shown, fresh = await _visit(page, url)
                await _wait_until_idle()
                report("second_load", fresh, stored_list_ms=round(1000 * shown))
                for name in TABS:
                    link = page.get_by_role("link", name=name.title()).first
                    if await link.count():
                        before = _cpu_seconds()
                        await link.click()
                        await asyncio.sleep(1)
                        await _wait_until_idle()
                        report(name, _cpu_since(before))
                for size in PRACTICE_SETS:
                    if any(step in PRACTICE_STEPS and step.endswith(f"_{size}") for step in selected):
                        async for step, seconds in time_practice(page, teacher, year.courses[0].course, size):
                            report(f"practice_{step}_{size}", seconds)
                server.close()


if __name__ == "__main__":
    use_kdf(derive_quickly)
    asyncio.run(main(Path(sys.argv[2]), sys.argv[4:]))
