"""Drive the web console with Chromium.

KULA_SCREENSHOTS=FOLDER saves the page in both colour schemes and two widths.
"""

import json
import os
import re
import shutil
import signal
import threading
from pathlib import Path

import pytest
import redis

from admin_port import AdminPort, start_with_admin
from harness import wait_for
from ports import free_port
from production_ring import production_ring
from test_long_load import fill, load_slowly

pytestmark = pytest.mark.full
HOSTILE = "<img src=x onerror=document.title='owned'></code><b>&amp;#?"
TAB, ENTER, ESCAPE = "\ue004", "\ue007", "\ue00c"
# Those whose contrast is below WCAG's 4.5 to 1.
FAINT_BADGES = """
    const canvas = new OffscreenCanvas(1, 1).getContext(
        "2d", {willReadFrequently: true});
    const luminance = layers => {
        for (canvas.fillStyle of layers) canvas.fillRect(0, 0, 1, 1);
        const [r, g, b] = [...canvas.getImageData(0, 0, 1, 1).data].map(
            value => ((value / 255 + 0.055) / 1.055) ** 2.4);
        return 0.2126 * r + 0.7152 * g + 0.0722 * b + 0.05;
    };
    const behind = element => element ? [...behind(element.parentElement),
        getComputedStyle(element).backgroundColor] : [];
    return [...document.querySelectorAll(".badge")].filter(badge => {
        const ratio = luminance([getComputedStyle(badge).color]) /
            luminance(behind(badge));
        return Math.max(ratio, 1 / ratio) < 4.5;
    }).map(badge => badge.textContent);"""


class Page:
    def __init__(self, driver):
        self.driver = driver

    def texts(self, selector):
        return self.driver.execute_script(
            "return [...document.querySelectorAll(arguments[0])]"
            ".map(element => element.textContent)", selector)

    def text(self, selector):
        return " ".join(self.texts(selector))

    def wait_text(self, selector, pattern):
        wait_for(lambda: re.search(pattern, self.text(selector)),
                 f"{pattern} in {selector}")

    def top(self, selector):
        """Its distance from the top of the window."""
        return self.driver.execute_script(
            "return document.querySelector(arguments[0])"
            ".getBoundingClientRect().top", selector)

    def look_up(self, key):
        field = self.driver.find_element("id", "key")
        field.clear()
        field.send_keys(key + "\n")

    def find(self, selector):
        return self.driver.find_element("css selector", selector)

    def run(self, script, *arguments):
        return self.driver.execute_script(script, *arguments)

    def keyboard(self, keys):
        self.driver.switch_to.active_element.send_keys(keys)

    def requests(self, path):
        """Count the answers to api/v1/PATH that have arrived."""
        return self.run("return performance.getEntriesByName(location.origin + "
                        "'/api/v1/' + arguments[0]).length", path)

    def wait_refresh(self):
        before = self.text("#viewpoint")
        wait_for(lambda: self.text("#viewpoint") != before, "a refresh")

    def sign_in(self, user, password):
        """Fill in the open form."""
        wait_for(self.find("#sign-in").is_displayed, "the form")
        for field, text in ("#user", user), ("#password", password + "\n"):
            self.find(field).clear()
            self.find(field).send_keys(text)

    def emulate(self, scheme, width, height):
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": [
            {"name": "prefers-color-scheme", "value": scheme}]})
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
            "width": width, "height": height, "deviceScaleFactor": 1,
            "mobile": False})

    def check_layouts(self, name):
        """Nothing may be cut, scroll sideways or be faint, at any width."""
        for scheme in ("light", "dark"):
            for width, height in ((375, 3600), (1280, 1700)):
                self.emulate(scheme, width, height)
                wait_for(lambda: self.driver.execute_script(
                    "return [...document.querySelectorAll('html, .scroll, "
                    "#reason')]"
                    ".every(e => e.scrollWidth <= e.clientWidth)"), "the fit")
                assert self.run(FAINT_BADGES) == []
                if folder := os.environ.get("KULA_SCREENSHOTS"):
                    self.driver.execute_script("scrollTo(0, 0)")
                    self.driver.save_screenshot(
                        str(Path(folder, f"{name}-{scheme}-{width}.png")))


@pytest.fixture
def page(tmp_path):
    webdriver = pytest.importorskip("selenium.webdriver")
    if not shutil.which("chromium") or not shutil.which("chromedriver"):
        pytest.skip("chromium and chromedriver are not installed")
    options = webdriver.ChromeOptions()
    options.binary_location = shutil.which("chromium")
    for flag in ("headless", "disable-gpu", "disable-quic", "no-first-run",
                 "disable-background-networking", "disable-component-update",
                 "disable-sync", "no-proxy-server", "hide-scrollbars",
                 "host-resolver-rules=MAP kula.test 127.0.0.1, "
                 "MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
                 f"user-data-dir={tmp_path}/browser",
                 *["no-sandbox"] * (os.geteuid() == 0)):
        options.add_argument(f"--{flag}")
    options.accept_insecure_certs = True  # the tests have their own CA
    options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
    service = webdriver.chrome.service.Service(shutil.which("chromedriver"))
    with webdriver.Chrome(options=options, service=service) as driver:
        yield Page(driver)
        # Exceptions and violations of the Content-Security-Policy.
        assert [entry for entry in driver.get_log("browser")
                if entry["source"] != "network"] == []


@pytest.fixture
def traffic():
    """traffic(node) sends reads, of which a quarter miss, and writes."""
    done = threading.Event()
    threads = []

    def send(client):
        count = 0
        while not done.wait(0.005):
            count += 1
            try:
                client.set(f"user:{count}", "x" * 500)
                for key in (count, count // 2 + 1, count // 3 + 1, -1):
                    client.get(f"user:{key}")
            except redis.RedisError:
                pass

    def start(node):
        threads.append(threading.Thread(target=send, args=[node.client()]))
        threads[-1].start()

    yield start
    done.set()
    for thread in threads:
        thread.join()


def test_killed_node_is_marked_down(make_ring, traffic, page):
    ring = make_ring(5, "--ring-name", "shop", "--maxmemory", "1gb",
                     "--appendonly", "no")  # for a note
    for index, node in enumerate(ring):
        node.options += ["--node-name", f"cache-{index}"]
    admin = start_with_admin(ring)[0]
    traffic(ring[1])
    page.driver.get(f"http://{admin.address}/")
    page.wait_text("#verdict", "^HEALTHY")
    names = {node["number"]: node["name"]
             for node in admin.api("status")["status"]["nodes"]}
    numbers = sorted(names)
    assert page.texts("#nodes .node") == [names[each] for each in numbers]
    for place in "#ring .member text", "#nodes td:first-child":
        assert page.texts(place) == list(map(str, numbers))
    assert page.texts('#traffic span[style*="--bad"]') == ["Errors"]
    assert page.texts("#nodes .badge") == ["up"] * 5
    for chart, value in (("traffic", "^[1-9]"), ("latency", r"^\d.* [µm]s"),
                         ("hits", r"^7\d"), ("memory", r"^\d.* MiB"),
                         ("cpu", r"^\d.*%"), ("evictions", "^0 0$"),
                         ("leases", r"^\d"), ("bus", "^[1-9]")):
        page.wait_text(f"#{chart} strong", value)
    row = [names[each] for each in numbers].index("cache-1") + 1
    page.wait_text(f"#vitals tbody tr:nth-child({row})", r"%\d.* [µm]s")
    wait_for(lambda: len(page.texts("#links tbody tr")) == 10)
    number = next(node["number"]
                  for node in admin.api("status")["status"]["nodes"]
                  if node["port"] == ring[4].port)
    key = next(key for key in map("cart:{}".format, range(100)) if number
               in admin.api(f"key?name={key}")["placement"]["owners"])
    ring[0].call("HSET", key, "items", 2)
    page.look_up(key)
    page.wait_text("#placement .badge", "^hash hash hash$")
    page.check_layouts("healthy")
    wait_for(lambda: page.top("#hotkeys") < page.top("#slowlog") + 1
             < page.top("#traffic") < page.top("#scale"))
    assert page.text("#memory-limit").startswith("Every copy; fullest node")
    page.wait_text("#tiles", r"Hit ratio7\d.*Evictions per second0")
    assert page.top("#tiles") < page.top("#nodes") < page.top("#hints")
    assert page.text("#tier").startswith("Off")

    ring[4].kill()
    page.wait_text(f'#ring [data-node="{number}"] .state', "^down$")
    assert page.texts("#nodes .badge")[numbers.index(number)] == "down"
    wait_for(lambda: page.texts('#ring .arc.bad[d=""]'), "new primaries")
    assert page.text("#verdict") == "NOT HEALTHY"
    problem = f"cache-4 (127.0.0.1:{ring[4].port}) is DOWN"
    assert problem in page.texts("#problems li")
    assert page.top("#findings") < page.top("#problems li") < \
        page.top("#problems li + li") < page.top("#notes")
    assert page.text("#notes").startswith("The keys are only in memory")
    page.wait_text("#repair", r"BehindA copy of [\d,]+ slots")
    assert page.text("#findings").startswith("No command fails")
    assert page.texts("#findings code") == [
        f"kula-ctl -p {ring[0].port} remove cache-4"]
    assert page.text("#findings code") in ring[0].ctl("status").stdout
    assert not re.search(r"[Nn]ode \d", page.text("body"))
    page.wait_text("#placement .badge", "no answer")
    page.check_layouts("down")
    assert ring[0].ctl("status").stdout.startswith(page.text("#verdict") + ":")
    page.emulate("light", 1280, 600)
    page.driver.execute_script("scrollTo(0, 10000)")
    assert page.top("#nodes") < 0 < page.top("#verdict") < 50
    assert page.text("#reason").startswith(f"no command fails; {problem}")
    page.driver.get(f"http://{admin.address}/#node-{number}")
    for card in "#node-memory", "#slowlog", "#hotkeys":
        page.wait_text(card, "does not answer")
    assert not page.find("#tiles").is_displayed()
    assert page.driver.title == "NOT HEALTHY \u2013 cache-4 \u2013 Kula / shop"
    page.check_layouts("dead-node")
    page.driver.get(f"http://{admin.address}/#")

    # A page that is opened later still shows what has happened.
    points = admin.api("history")["history"]["points"]
    assert any(point.get("commands_per_s", 0) > 10 for point in points)
    page.driver.refresh()
    page.wait_text("#events", "cache-4 went down")
    assert page.driver.execute_script(
        "return document.querySelector('#memory .line').getAttribute('d')"
    ).count("L") >= len(points) - 1

    ring[0].kill()
    page.wait_text("#verdict", "Node unreachable")
    assert page.driver.find_element("id", "offline").is_displayed()
    page.check_layouts("unreachable")
    ring.start()
    page.wait_text("#verdict", "^HEALTHY")
    assert not page.driver.find_element("id", "offline").is_displayed()


def test_full_cache_with_a_disk_tier(make_node, page):
    admin = AdminPort(make_node("--maxmemory", "48mb", "--disk-max-bytes",
                                "96mb", "--maxmemory-policy", "allkeys-lru"))
    client = admin.node.start().client()
    for key in range(1500):
        client.set(key, os.urandom(100_000))
    page.driver.get(f"http://{admin.address}/")
    page.wait_text("#tier", r"Only on disk[1-9].* of 96 MiB")
    page.wait_text("#tiles", r"[1-9][\d,]* keys so far")
    client.config_set("maxmemory", client.info()["used_memory_dataset"])
    page.wait_text("#nodes .badge", "^up full$")
    page.wait_text("#tiles .warn", "is full")
    page.check_layouts("full")


def test_a_minority_names_the_setting_for_a_cache(make_ring, page):
    ring = make_ring(3)
    admin = start_with_admin(ring)[0]
    page.driver.get(f"http://{admin.address}/")
    page.wait_text("#verdict", "^HEALTHY")
    for node in ring[1:]:
        node.kill()
    page.wait_text("#findings", "(?s)fewer than half.*set sloppy-quorum 1")


def test_hints_appear_and_are_handed_off(make_ring, traffic, page):
    ring = make_ring(5)
    admin = start_with_admin(ring)[0]
    traffic(ring[0])
    page.driver.get(f"http://{admin.address}/")
    page.wait_text("#hints", "WaitingNone")
    owners = admin.api("key?name=k")["placement"]["owners"]
    ports = [node["port"] for node in admin.api("status")["status"]["nodes"]
             if node["number"] in owners and not node["self"]][:2]
    frozen = [node.process for node in ring if node.port in ports]
    for process in frozen:
        process.send_signal(signal.SIGSTOP)
    page.wait_text("#hints", r"Waiting[\d,]+ hints.*Kept byNode")
    for process in frozen:
        process.send_signal(signal.SIGCONT)
    page.wait_text("#hints", "WaitingNone.*Handed off[1-9]")


def test_node_view_and_another_nodes_finding(make_ring, authority, page,
                                             tmp_path):
    ring = make_ring(2, "--maxmemory", "1gb", "--appendonly", "yes",
                     "--admin-tls", "yes", "--slowlog-log-slower-than", 0,
                     "--tls-auth-clients", "no")
    for index, node in enumerate(ring):
        authority.secure(node).options += [
            "--node-name", f"cache-{index}", "--sentinel-port", free_port()]
    ring[1].options += ["--client-announce-address", "127.0.0.2"]
    admin = start_with_admin(ring)[0]
    page.driver.get(f"https://{admin.address}/")
    page.wait_text("#verdict", "^DEGRADED")
    page.wait_text("#reason", "^At cache-1: The TLS certificate does not cover")
    page.driver.find_element("link text", "cache-1").click()
    page.wait_text("#node-name", "^cache-1$")
    assert not page.driver.find_element("id", "nodes").is_displayed()
    page.wait_text("#node-identity", r"Version\d.*Uptime\d+ (s|min)")
    page.wait_text("#node-memory", r"MiB of 1 GiB \(\d")
    page.wait_text("#node-disk", r"File system\d.* of \d.*Commit log\d.*"
                                 "Last backupNone")
    disk = shutil.disk_usage(tmp_path)
    shown = re.search(r"([\d.]+)%", page.texts("#node-disk")[0])[1]
    assert abs(float(shown) - 100 * disk.used / (disk.used + disk.free)) < 3
    wait_for(lambda: set(page.texts("#slowlog .node")) == {"cache-1"})
    result = ring[0].ctl("backup", tmp_path / "backup.rdb")
    assert result.returncode == 0, result.stderr
    page.wait_text("#node-disk", r"Last backup\d+ (s|min) ago")
    page.check_layouts("node")
    page.driver.back()
    wait_for(page.driver.find_element("id", "nodes").is_displayed)


def test_transfer_and_event_appear(make_ring, page):
    ring = make_ring(4)
    ring[3].options += ["--node-name", "last"]
    admin = start_with_admin(ring)[0]
    client = ring[0].client()
    for key in range(2000):
        client.set(key, os.urandom(10000))
    client.config_set("transfer-rate", "100kb")
    page.driver.get(f"http://{admin.address}/")
    result = ring[0].ctl("leave", ring[3].id(), "--yes")
    assert result.returncode == 0, result.stdout + result.stderr
    page.wait_text("#transfers", r"is receiving slots.* of [\d,]+ slots")
    page.wait_text("#nodes", "leaving")
    page.wait_text("#events", "leave last")
    page.check_layouts("transfer")
    wait_for(lambda: admin.metrics().get('kula_job_eta_seconds{kind="fill"}'))
    assert 0 < admin.metrics()['kula_job_progress_ratio{kind="fill"}'] < 1
    client.config_set("transfer-rate", "1gb")
    page.wait_text("#transfers", "No data is moving")
    page.wait_text("#events", "last is no longer a member")
    new, = ring.add()
    new.options += ["--node-name", "new"]
    new.start()
    page.wait_text("#events", "new joined the ring")
    page.driver.refresh()  # the page has now never seen "last" as a member
    page.wait_text("#events", "last is no longer a member")


def test_names_stay_text(make_node, page):
    admin = AdminPort(make_node("--slowlog-log-slower-than", 0))
    name = HOSTILE.replace(" ", "/")
    client = admin.node.start().client(client_name=name)
    client.set(HOSTILE, b"\xff\x1b" + b"x" * 200)
    client.get("a\u202eb")
    client.set("<b>\u202e:<img src=x>:1", os.urandom(5000))
    page.driver.get(f"http://{admin.address}/")
    page.look_up(HOSTILE)
    page.wait_text("#placement .badge", "^string$")
    page.wait_text("#slowlog", "SET")
    assert page.texts("#placement code") == [HOSTILE]
    assert {HOSTILE, name, "a\\u202eb"} <= set(page.texts("#slowlog code"))
    assert "\\xff\\x1bxx" in page.text("#slowlog")
    for _ in range(1000):
        client.strlen(HOSTILE)
    page.wait_text("#hotkeys", "Reads/s")
    assert page.texts("#hotkeys code") == [HOSTILE]
    page.wait_text("#sampled", "All nodes")
    page.wait_text("#prefixmemory", "Share")
    assert page.texts("#prefixmemory code")[:2] == [
        "<b>\\u202e:", "<b>\\u202e:<img src=x>:"]
    assert page.texts("main img, main b") == []
    assert "owned" not in page.driver.title
    assert page.driver.execute_script(
        "return performance.getEntriesByType('resource')"
        ".filter(entry => !entry.name.startsWith(location.origin))") == []
    page.check_layouts("hostile")


@pytest.mark.parametrize("scheme", ["http", "https"])
def test_a_refresh_keeps_focus_selection_and_click(make_ring, authority, page,
                                                   scheme):
    ring = make_ring(3, "--admin-tls", "yes" if scheme == "https" else "no",
                     "--tls-auth-clients", "no")
    for node in ring if scheme == "https" else ():
        authority.secure(node)
    admin = start_with_admin(ring)[0]
    client = ring[0].client()

    def heat(key, rank):
        def is_there():
            with client.pipeline(transaction=False) as pipeline:
                for name in [key] * 400 + ["chosen"] * 100:
                    pipeline.get(name)
                pipeline.execute()
            return page.texts("#hotkeys code")[rank:rank + 1] == [key]
        wait_for(is_there, f"{key} as a hot key")

    page.driver.get(f"{scheme}://{admin.address}/")
    page.wait_text("#verdict", "^HEALTHY")
    third = page.texts("#nodes .node")[2]
    for _ in range(4):  # past "Sign in"
        page.keyboard(TAB)
    page.wait_refresh()
    page.wait_refresh()
    page.keyboard(ENTER)
    page.wait_text("#node-name", f"^{third}$")
    assert third in page.driver.title
    page.keyboard(ENTER)  # on "All nodes"
    wait_for(lambda: page.driver.switch_to.active_element.text == third)

    # The selected key moves down in its table, and then up again.
    heat("chosen", 0)
    page.run("getSelection().selectAllChildren(arguments[0])",
             page.find("#hotkeys code"))
    for key in "other", "chosen":
        heat(key, 0)
        assert page.run("return `${getSelection()}`") == "chosen"

    # During the click, a notice arrives that would push the link away.
    from selenium.webdriver import ActionChains
    link = page.find("#nodes tbody tr:nth-child(2) a")
    second = link.text
    ActionChains(page.driver).click_and_hold(link).perform()
    before = page.requests("overview")
    ring[2].kill()
    wait_for(lambda: page.requests("overview") > before)
    ActionChains(page.driver).release().perform()
    page.wait_text("#node-name", f"^{second}$")


def test_a_node_that_freezes_during_a_cards_request(make_node, page):
    admin = AdminPort(make_node("--slowlog-log-slower-than", -1))
    admin.node.start()
    page.driver.get(f"http://{admin.address}/")
    page.wait_text("#slowlog", "No slow commands")
    # These requests never end, so the verdict cannot be waiting for them.
    page.run("""const real = fetch;
        window.fetch = (url, options) => /slowlog/.test(url)
            ? new Promise(() => { window.isStuck = true; })
            : real(url, options);""")
    wait_for(lambda: page.run("return window.isStuck"))
    admin.node.pause()
    page.wait_text("#verdict", "Node unreachable")
    admin.node.resume()
    page.wait_text("#verdict", "^HEALTHY")

    # Nor do old figures pass for current if no request fails.
    page.run("window.fetch = () => new Promise(() => {})")
    page.wait_text("#verdict", "No data")


def test_figures_agree_with_the_commands(make_ring, page):
    ring = make_ring(5, "--maxmemory", "256mb")
    admin = start_with_admin(ring)[0]
    with ring[0].client().pipeline(transaction=False) as pipeline:
        for key in range(1239):
            pipeline.set(key, "value")
        pipeline.execute()
    page.driver.get(f"http://{admin.address}/")
    page.emulate("light", 375, 800)
    page.wait_text("#tiles > :first-child", "^Keys1,239In all")
    assert page.find("#tiles > :first-child").is_displayed()
    assert "Key copies" in page.texts("#nodes th")

    def memory_agrees():
        status = json.loads(ring[0].ctl("status", "--json").stdout)
        return page.texts("#nodes td:last-child") == [
            f"{node['memory_bytes'] / 2**20:.3g} MiBof 256 MiB" for node in
            sorted(status["nodes"], key=lambda node: node["number"])]
    wait_for(memory_agrees)
    for node in ring[2:]:
        node.kill()
    page.wait_text("#tiles > :first-child", r"^Keys1\.\d+kEstimated")


def test_a_single_server(make_node, page):
    admin = AdminPort(make_node())
    client = admin.node.start().client()
    page.driver.get(f"http://{admin.address}/")
    client.set("key", "value")
    page.wait_text("#tiles > :first-child", "^Keys1In all")
    assert page.find("#ring .arc").get_attribute("d")
    # The server cuts this name within a character.
    for _ in range(1000):
        client.get("a" + "\xe9" * 100)
    page.wait_text("#hotkeys td:first-child", "^a\xe9{63}\u2026$")
    page.check_layouts("single")


def test_sign_in_on_loopback(make_node, page):
    """The default user may see the ring, but no keys or commands."""
    admin = AdminPort(make_node("--slowlog-log-slower-than", -1))
    admin.node.start().call("ACL", "SETUSER", "owner", "on", ">s\xe9cret", "~*",
                            "+@all")
    client = admin.node.client(username="owner", password="s\xe9cret")
    client.execute_command("ACL SETUSER default -slowlog -kula.hotkeys "
                           "-kula.prefixmemory -kula.colocate")
    client.execute_command("ACL SETUSER blind on >pw +get")
    client.execute_command("ACL SETUSER viewer on >pw +@all -slowlog")
    errors = client.info()["total_error_replies"]
    page.driver.get(f"http://{admin.address}/#node-1")
    for card in "slowlog", "hotkeys", "prefixmemory", "colocation":
        page.wait_text(f"#{card} button", "Sign in")
    assert page.text("#verdict") == "HEALTHY"
    assert client.info()["total_error_replies"] == errors

    page.find("#slowlog button").click()
    assert page.find("#user").get_attribute("value") == "default"
    page.sign_in("owner", "wrong")
    page.wait_text("#sign-in-error", "^Wrong user name or password")
    page.check_layouts("sign-in")
    page.sign_in("blind", "pw")
    page.wait_text("#sign-in-error", "NOPERM")
    page.keyboard(ESCAPE)
    wait_for(lambda: not page.find("#sign-in").is_displayed())
    assert page.text("#verdict") == "HEALTHY"

    page.find("#slowlog button").click()
    page.sign_in("viewer", "pw")
    page.wait_text("#slowlog", "NOPERM.*another user")
    client.execute_command("ACL SETUSER viewer -info")
    page.wait_text("#verdict", "No access")
    page.find("#offline button").click()
    page.sign_in("owner", "s\xe9cret")
    page.wait_text("#slowlog", "No slow commands")
    assert page.find("#node-identity").is_displayed()
    page.driver.refresh()
    page.wait_text("#slowlog", "No slow commands")

    client.execute_command("ACL SETUSER owner resetpass >new")
    page.wait_text("#sign-in-error", "no longer accepts the password")
    page.find("#sign-in-cancel").click()
    page.wait_text("#slowlog button", "^Sign in$")
    page.wait_text("#verdict", "HEALTHY")
    failed = client.info()["acl_access_denied_auth"]
    page.wait_refresh()
    assert client.info()["acl_access_denied_auth"] == failed


def test_sign_in_to_the_secured_ring(tmp_path, page):
    """Its console has TLS, and listens beyond loopback."""
    with production_ring(tmp_path, 3, {"admin-bind": "*"}) as ring:
        ring.start()[0].app().set("key", "value")
        page.driver.get(f"https://kula.test:{ring[0].admin.port}/")
        page.sign_in("metrics", ring.files.passwords["metrics"])
        page.wait_text("#sign-in-error", "NOPERM")
        assert not page.find("#unencrypted").is_displayed()
        page.find("#sign-in-cancel").click()
        page.wait_text("#verdict", "Not signed in")
        page.check_layouts("not-signed-in")
        page.find("#offline button").click()
        page.sign_in("default", ring.files.passwords["admin"])
        page.wait_text("#verdict", "^HEALTHY")
        page.look_up("key")
        page.wait_text("#placement .badge", "^string string string$")
        page.check_layouts("signed-in")

        ring[0].call("CONFIG", "SET", "requirepass", "changed")
        page.wait_text("#sign-in-error", "no longer accepts the password")
        assert not page.find("main").is_displayed()
        page.sign_in("default", "changed")
        page.wait_text("#verdict", "^HEALTHY")
        page.find("#sign-out").click()
        page.wait_text("#verdict", "Not signed in")
        assert page.texts("#placement code, #nodes a") == []


def test_beyond_loopback_without_a_password_or_tls(make_node, page):
    admin = AdminPort(make_node("--admin-bind", "*"))
    admin.node.start()
    page.driver.get(f"http://kula.test:{admin.port}/")
    page.sign_in("default", "any")
    page.wait_text("#sign-in-error", "set requirepass")
    assert page.find("#unencrypted").is_displayed()


def test_a_loading_node(make_ring, page):
    ring = make_ring(3, "--appendonly", "yes")
    admins = start_with_admin(ring)
    fill(ring[0])
    load_slowly(ring[2], 100000)
    page.driver.get(f"http://{admins[0].address}/")
    page.wait_text("#nodes .badge", r"loading \d+%")
    page.wait_text("#findings", "to finish loading")
    assert "is loading its data" in page.text("#reason")
    assert page.text("#ring .count") == "2 of 3"
    page.check_layouts("loading")
    page.driver.get(f"http://{admins[2].address}/")
    page.wait_text("#findings", "does not know the ring's state")
    assert page.texts("#nodes .badge").count("unknown") == 2
    page.check_layouts("loading-itself")
