namespace CoreEngine.Cli.Bench.Page;

/// <summary>The page's style. The eight colours also differ in lightness, for colour-blind readers.</summary>
internal static class PageStyle
{
    /// <summary>The number of colours.</summary>
    internal const int Colors = 8;

    internal const string Css = """
        :root {
          color-scheme: light dark;
          --paper: #ffffff; --ink: #1c2024; --soft: #5b6470; --grid: #e4e7eb; --axis: #8a939e; --mark: #8a5a00;
          --c0: #1f5fbf; --c1: #c2410c; --c2: #0f7a5a; --c3: #7a3fb0; --c4: #b0275f; --c5: #6b5b00; --c6: #00708a;
          --c7: #c0212b; --alarm: #fff3d6;
        }
        @media (prefers-color-scheme: dark) {
          :root {
            --paper: #14171a; --ink: #e8eaed; --soft: #a2abb6; --grid: #2a2f35; --axis: #6b7480; --mark: #e0b15a;
            --c0: #7db0ff; --c1: #ff9a62; --c2: #5fd0a8; --c3: #c8a0f5; --c4: #ff8fb8; --c5: #d9c35a; --c6: #5fc9e3;
            --c7: #ff8088; --alarm: #3a2f14;
          }
        }
        body { margin: 0; background: var(--paper); color: var(--ink);
          font: 16px/1.55 system-ui, "Segoe UI", Roboto, "Helvetica Neue", Arial, sans-serif; }
        main { max-width: 960px; margin: 0 auto; padding: 40px 20px 80px; }
        h1 { font-size: 30px; line-height: 1.2; margin: 0 0 8px; letter-spacing: -0.01em; }
        h2 { font-size: 20px; margin: 48px 0 4px; }
        p { margin: 4px 0 12px; max-width: 76ch; color: var(--soft); }
        p.head { color: var(--ink); font-size: 18px; }
        p.warning { background: var(--alarm); color: var(--ink); padding: 10px 14px; border-radius: 6px; }
        dl { display: grid; grid-template-columns: max-content 1fr; gap: 3px 18px; margin: 20px 0 0; font-size: 14px; }
        dt { color: var(--soft); }
        dd { margin: 0; overflow-wrap: anywhere; }
        figure { margin: 8px 0 0; overflow-x: auto; }
        svg { display: block; width: 100%; min-width: 640px; height: auto; font-size: 13px; }
        text { fill: var(--ink); }
        text.tick { fill: var(--soft); font-variant-numeric: tabular-nums; }
        text.name { fill: var(--soft); }
        text.note { fill: var(--mark); }
        .end { text-anchor: end; }
        .middle { text-anchor: middle; }
        .grid { stroke: var(--grid); }
        .axis { stroke: var(--axis); }
        .mark { stroke: var(--mark); stroke-dasharray: 2 3; }
        .lead { stroke: var(--grid); fill: none; }
        .line { fill: none; stroke-width: 2; stroke-linejoin: round; }
        .dashed { stroke-dasharray: 6 4; }
        .range { stroke-width: 1.2; opacity: 0.55; }
        .point circle { stroke: none; }
        .hollow circle { fill: var(--paper); stroke-width: 1.8; }
        .c0 { stroke: var(--c0); } .point.c0 circle { fill: var(--c0); }
        .c1 { stroke: var(--c1); } .point.c1 circle { fill: var(--c1); }
        .c2 { stroke: var(--c2); } .point.c2 circle { fill: var(--c2); }
        .c3 { stroke: var(--c3); } .point.c3 circle { fill: var(--c3); }
        .c4 { stroke: var(--c4); } .point.c4 circle { fill: var(--c4); }
        .c5 { stroke: var(--c5); } .point.c5 circle { fill: var(--c5); }
        .c6 { stroke: var(--c6); } .point.c6 circle { fill: var(--c6); }
        .c7 { stroke: var(--c7); } .point.c7 circle { fill: var(--c7); }
        g circle.hit.hit { fill: transparent; stroke: none; }
        g.point:hover circle:first-child { stroke: inherit; stroke-width: 5; }
        .scroll { overflow-x: auto; }
        table { border-collapse: collapse; font-size: 13px; font-variant-numeric: tabular-nums; }
        th { text-align: right; font-weight: 600; color: var(--soft); padding: 4px 14px 4px 0; white-space: nowrap; }
        td { text-align: right; padding: 3px 14px 3px 0; border-top: 1px solid var(--grid); white-space: nowrap; }
        th:first-child, td:first-child, th:last-child, td:last-child { text-align: left; }

        """;
}
