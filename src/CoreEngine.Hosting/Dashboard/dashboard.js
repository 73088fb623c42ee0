// Text from the server reaches the page only through textContent.
const POLL_MS = 1000;
const TIMEOUT_MS = 7000; // A reply may wait five seconds for a probe.
const SLOW_DISK_MS = 1000;
const TONES = { Healthy: "good", Degraded: "warn", Stalled: "warn", Stopped: "bad" };

const $ = id => document.getElementById(id);
const main = document.querySelector("main");
const exact = value => value?.toLocaleString("en") ?? "–";
const short = value => value?.toLocaleString("en", { notation: "compact", maximumSignificantDigits: 3 }) ?? "–";
const duration = s => s < 120 ? `${s} s` : s < 7200 ? `${Math.floor(s / 60)} min` : `${Math.floor(s / 3600)} h`;
const digits = (value, unit) => `${value.toLocaleString("en", { maximumSignificantDigits: 3 })} ${unit}`;
const delay = ms => ms === null || ms === undefined ? "–" : ms < 1000 ? digits(ms, "ms") : digits(ms / 1000, "s");
const size = bytes => bytes < 1e3 ? digits(bytes, "B") : bytes < 1e6 ? digits(bytes / 1e3, "kB")
    : bytes < 1e9 ? digits(bytes / 1e6, "MB") : digits(bytes / 1e9, "GB");
const speed = bytes => bytes === null ? "–" : `${size(bytes)}/s`;

// All times are in UTC, in the form that the server's own texts have.
const dateAndTime = value => `${new Date(value).toISOString().slice(0, 19).replace("T", " ")}Z`;
const timeOfDay = value => dateAndTime(value).slice(11);

let page = 0;
let points = [];
let latestRequest = 0;
let timer;
let updatedAt;
let earlier = { time: 0, ranges: [] };

// Unchanged text is left alone, so that it can be selected and copied.
function set(element, text, className = element.className) {
    if (element.textContent !== String(text)) element.textContent = text;
    element.className = className;
}

// Reuses the rows, which keeps the keyboard focus. Each cell holds one element with the given tag.
function fillTable(table, tags, items, fillRow) {
    const body = table.tBodies[0];
    while (body.rows.length > items.length) body.deleteRow(-1);
    while (body.rows.length < items.length) {
        const row = body.insertRow();
        for (const tag of tags) row.insertCell().append(document.createElement(tag));
    }
    items.forEach((item, i) => fillRow(item, [...body.rows[i].cells].map(cell => cell.firstChild)));
}

function located({ replica, zone }) {
    return zone ? `${replica} in ${zone}` : replica;
}

function showFindings({ ready, fault, problems }) {
    const isServing = ready && !fault;
    $("findings").className = `notice wide ${!isServing ? "bad" : problems.length ? "warn" : "good"}`;
    set($("verdict"), !isServing ? "This replica is not ready:"
        : problems.length ? "This replica is ready, but needs attention:"
        : "This replica is ready, and has no problems.");
    const list = $("causes");
    while (list.children.length > problems.length) list.lastChild.remove();
    while (list.children.length < problems.length) list.append(document.createElement("li"));
    problems.forEach((text, i) => set(list.children[i], text));
}

function showLeaders({ engine, leaders }) {
    const ids = leaders.map(it => it.replica).filter(id => id !== 0);
    const leaderless = leaders.find(it => it.replica === 0)?.groups;
    const text = ids.length > 1 ? `Replicas ${ids.join(", ")}`
        : ids.length ? `Replica ${ids[0]}${ids[0] === engine.replica ? " (here)" : ""}`
        : leaderless ? "None" : "–";
    set($("leader"), text, !leaderless ? "" : ids.length ? "warn" : "bad");
    set($("leader-note"), leaderless && ids.length ? `None for ${exact(leaderless)} of the groups`
        : ids.length > 1 ? `${exact(engine.leading)} led here` : "");
}

function showEngine(engine) {
    const down = engine.peers.filter(peer => !peer.isReachable).length;
    const problems = engine.problems.length;
    document.title = `${problems ? `(${problems}) ` : ""}Replica ${engine.replica} · CoreEngine`;
    set($("replica"), `replica ${located(engine)}`);
    set($("zone-loss"), engine.zoneLoss ? `The cluster ${engine.zoneLoss}.` : "");
    $("zone-loss").hidden = !engine.zoneLoss;
    set($("cluster"), `Cluster ${engine.clusterName ? `${engine.clusterName} · ` : ""}${engine.cluster}`);
    set($("total-groups"), exact(engine.groups));
    set($("total-stalled"), exact(engine.stalled), engine.stalled ? "warn" : "");
    set($("total-stopped"), exact(engine.stopped), engine.stopped ? "bad" : "");
    const spare = engine.faultTolerance;
    set($("tolerance"), spare < 0 ? "No quorum" : exact(spare), spare < 0 ? "bad" : down ? "warn" : "");
    set($("disk"), delay(engine.diskLatencyMs), engine.diskLatencyMs >= SLOW_DISK_MS ? "warn" : "");
    $("peers").parentElement.hidden = engine.peers.length === 0;
    fillTable($("peers"), Array(5).fill("span"), engine.peers, (peer, [id, state, roundTrip, delivery, received]) => {
        const [word, tone] = peer.isReachable ? ["Reachable", "good"] : ["Unreachable", "bad"];
        set(id, located(peer));
        set(state, `${word} since ${dateAndTime(peer.since)}`, tone);
        set(roundTrip, delay(peer.roundTripMs));
        set(delivery, speed(peer.deliveryRate));
        set(received, speed(peer.receiveRate));
    });
}

function showGroups({ engine, groups, selected }) {
    fillTable($("groups"), ["a", "span", "span", "span", "span"], groups.rows, (group, cells) => {
        const [name, health, leader, committed, lag] = cells;
        set(name, group.name);
        name.href = `#${group.id}`;
        name.setAttribute("aria-current", group.id === selected?.id);
        set(health, group.health, `badge ${TONES[group.health]}`);
        health.title = group.problem;
        const here = group.leader === engine.replica ? " (here)" : "";
        set(leader, group.leader ? group.leader + here : "–");
        set(committed, exact(group.frontiers.committed));
        set(lag, exact(group.lag));
    });
    const end = groups.skipped + groups.rows.length;
    const empty = engine.groups ? "No group matches the filter." : "No group is open.";
    set($("range"), end ? `${exact(groups.skipped + 1)}–${exact(end)} of ${exact(groups.matches)}` : empty);
    page = groups.page;
    $("previous").disabled = page === 0;
    $("next").disabled = end === groups.matches;
    $("previous").hidden = $("next").hidden = groups.rows.length === groups.matches;
}

function showRanges({ ranges }) {
    const time = performance.now() / 1000;
    $("stores").hidden = ranges.length === 0;
    fillTable($("ranges"), ["span", "a", ...Array(6).fill("span")], ranges, (range, cells) => {
        const before = earlier.ranges.find(it => it.group === range.group);
        // The counters start again when the replica restarts.
        const rates = ["reads", "writes", "conflicts", "lockWaits"].map(name =>
            range[name] >= before?.[name] ? (range[name] - before[name]) / (time - earlier.time) : null);
        [range.store, range.range || "None", size(range.bytes), exact(range.keys), ...rates.map(short)]
            .forEach((text, i) => set(cells[i], text));
        cells[1].href = `#${range.group}`;
    });
    earlier = { time, ranges };
}

// Each row starts with its class and its name. Names are users' text, so each is isolated from its neighbours.
function showRows(id, rows) {
    $(id).parentElement.hidden = rows.length === 0;
    fillTable($(id), Array($(id).tHead.rows[0].cells.length).fill("bdi"), rows, ([kind, ...texts], cells) =>
        texts.forEach((text, i) => set(cells[i], text, i === 0 ? kind : "")));
}

function showRecipes({ recipes }) {
    const age = seconds => duration(Math.floor(seconds));
    showRows("outboxes", recipes.filter(it => it.outbox).flatMap(({ name, outbox, keys, age: oldest }) => [
        ["total", name, exact(outbox.parkedEffects), exact(outbox.pendingEffects), size(outbox.pendingBytes),
            outbox.pendingEffects ? age(oldest) : "–", `${Math.min(100, Math.floor(100 * outbox.usage))}%`],
        ...keys.map(it => ["item", it.key, it.parked ?? "", exact(it.effects), size(it.bytes), age(it.age), ""]),
    ]));
    showRows("locks", recipes.flatMap(({ name, locks }) => locks?.map(it => [
        it.name === null ? "total" : "item", it.name ?? name, it.replicas.map(id => id || "?").join(", "),
        exact(it.holders), exact(it.waiters),
    ]) ?? [["total", name, "Unknown: the group does not answer", "–", "–"]]));
    showRows("feeds", recipes.filter(it => it.consumers)
        .map(it => ["total", it.name, exact(it.consumers), exact(it.lag)]));
}

function connectionOf(peer, engine) {
    if (!peer) return ["Unknown", "badge"];
    if (!peer.isConnected) return ["Disconnected", "badge bad"];
    if (engine.peers.some(it => it.replica === peer.replica && !it.isReachable)) return ["Silent", "badge bad"];
    return peer.needsSnapshot ? ["Needs snapshot", "badge warn"] : ["Connected", "badge good"];
}

function showDetail({ engine, selected: group, members }) {
    $("detail").hidden = !group;
    if (!group) return;
    const tone = TONES[group.health];
    const facts = group.isDocument ? ["local log"]
        : [`${group.role} in term ${group.term}`, `durability ${group.durability}`];
    set($("name"), group.name);
    set($("health"), group.health, `badge ${tone}`);
    set($("facts"), [group.protocol, `ID ${group.id}`, ...facts, `${exact(group.pending)} pending`].join(" · "));
    const isRunning = ["Healthy", "Degraded"].includes(group.health);
    const since = isRunning ? "" : `${group.health} for ${duration(group.problemSeconds)}: `;
    set($("problem"), since + (group.problem ?? ""), `notice ${tone}`);
    for (const [name, index] of Object.entries(group.frontiers)) set($(`frontier-${name}`), exact(index));
    $("membership").hidden = members.length === 0;
    $("lag-note").hidden = group.protocol !== "Raft" || !group.leader || group.leader === engine.replica;
    fillTable($("members"), Array(5).fill("span"), members, (member, [id, role, address, connection, lag]) => {
        set(id, member.replica);
        set(role, member.replica === group.leader ? "Leader" : member.kind === "None" ? "Leaving" : member.kind);
        set(address, member.address ?? "–");
        const isHere = member.replica === engine.replica;
        set(connection, ...(isHere ? ["This replica", "badge"] : connectionOf(member.peer, engine)));
        // A leader knows a member's log only once that member has answered it.
        set(lag, !isHere && group.role === "Leader" && member.peer?.lag === null ? "Unknown" : exact(member.peer?.lag));
    });
}

function drawChart(svg, series, format, emptyText) {
    const add = (tag, attributes, text = "") => {
        const element = svg.appendChild(document.createElementNS(svg.namespaceURI, tag));
        for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
        element.textContent = text;
    };
    const now = points.at(-1)?.time ?? 0;
    const span = Math.min(300, Math.max(30, Math.floor(now)));
    const shown = points.filter(point => now - point.time <= span);
    const values = shown.flatMap(point => series.map(name => point[name])).filter(value => value !== null);
    const highest = Math.max(0, ...values) || 2;
    const top = [1, 2, 4, 6, 10].map(step => step * 10 ** Math.floor(Math.log10(highest))).find(v => v >= highest);
    const [left, right, bottom] = [52, svg.clientWidth - 2, svg.clientHeight - 20];
    const x = time => right - (now - time) / span * (right - left);
    const y = value => bottom - value / top * (bottom - 8);

    svg.replaceChildren();
    for (const value of [0, top / 2, top]) {
        add("line", { x1: left, x2: right, y1: y(value), y2: y(value) });
        add("text", { x: left - 8, y: y(value) + 4, "text-anchor": "end" }, format(value));
    }
    add("text", { x: left, y: bottom + 16 }, timeOfDay(updatedAt - span * 1000));
    add("text", { x: right, y: bottom + 16, "text-anchor": "end" }, timeOfDay(updatedAt));
    if (!values.length) add("text", { x: (left + right) / 2, y: y(top * 0.7), "text-anchor": "middle" }, emptyText);
    for (const name of series) {
        // A second without a value leaves a gap, and an isolated value becomes a dot.
        const steps = shown.map((point, i) => point[name] === null ? ""
            : `${i > 0 && shown[i - 1][name] !== null ? "L" : "M"}${x(point.time)} ${y(point[name])}h0.1`);
        add("path", { class: name, d: steps.join("") });
        set($(name), format(points.at(-1)?.[name]));
    }
}

function drawCharts() {
    if (!updatedAt) return;
    drawChart($("rate"), ["applied", "failed"], short, "No data yet");
    drawChart($("latency"), ["p50", "p99"], delay, "No proposals at this replica");
}

async function load() {
    const url = new URL(location);
    const query = { format: "json", filter: $("filter").value, page, group: location.hash.slice(1) };
    for (const [name, value] of Object.entries(query)) url.searchParams.set(name, value);
    url.username = url.password = "";
    try {
        const response = await fetch(url, { redirect: "manual", signal: AbortSignal.timeout(TIMEOUT_MS) });
        if (response.ok) return { status: await response.json() };
        return response.type === "opaqueredirect" || [401, 403].includes(response.status)
            ? { error: "Access denied. Reload the page to sign in." }
            : { error: `The server replied with HTTP ${response.status}. Retrying.` };
    } catch {
        return { error: "Connection lost. Retrying." };
    }
}

async function refresh() {
    clearTimeout(timer);
    const request = ++latestRequest;
    const { status, error } = await load();
    if (request !== latestRequest) return;
    timer = setTimeout(refresh, document.hidden ? 10 * POLL_MS : POLL_MS);
    main.classList.toggle("stale", !status);
    if (!status) {
        document.title = "Offline · CoreEngine";
        set($("connection"), "Offline", "badge bad");
        set($("offline"), error + (updatedAt ? ` The data below is from ${dateAndTime(updatedAt)}.` : ""));
        return;
    }
    updatedAt = new Date();
    points = status.history;
    main.hidden = false;
    set($("connection"), "Live", "badge");
    set($("offline"), "");
    showFindings(status.engine);
    showLeaders(status);
    showEngine(status.engine);
    showGroups(status);
    showDetail(status);
    showRanges(status);
    showRecipes(status);
    drawCharts();
}

function turnTo(number) {
    page = number;
    refresh();
}

$("filter").addEventListener("input", () => turnTo(0));
$("previous").addEventListener("click", () => turnTo(page - 1));
$("next").addEventListener("click", () => turnTo(page + 1));
document.addEventListener("visibilitychange", refresh);
addEventListener("hashchange", () => refresh().then(() => $("detail").scrollIntoView({ block: "nearest" })));
addEventListener("resize", drawCharts);
refresh();
