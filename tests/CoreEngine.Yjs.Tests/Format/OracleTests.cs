// Goal: validation, answers to state vectors and merging agree with Yjs. Method: the yjs package makes seeded random
// histories, and judges what the server makes of them.
using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Text;
using System.Text.Json;
using System.Threading.Tasks;
using CoreEngine.Yjs.Format;
using Xunit;
using static CoreEngine.Yjs.Tests.Format.Updates;

namespace CoreEngine.Yjs.Tests.Format;

public sealed class OracleTests(ITestOutputHelper output)
{
    [InstalledFact("node", "npm")]
    [Trait("Category", "Slow")]
    public Task Random_histories_merge_and_answer_as_in_Yjs() => CheckHistoriesAsync(1, 20);

    [InstalledFact("node", "npm")]
    [Trait("Category", "Long")]
    public Task Many_random_histories_merge_and_answer_as_in_Yjs() => CheckHistoriesAsync(1000, 500);

    [InstalledFact("node", "npm")]
    [Trait("Category", "Slow")]
    public Task Damaged_updates_that_pass_validation_load_in_Yjs() => CheckDamageAsync(1, 2);

    [InstalledFact("node", "npm")]
    [Trait("Category", "Long")]
    public Task Many_damaged_updates_that_pass_validation_load_in_Yjs() => CheckDamageAsync(1000, 100);

    [InstalledFact("node", "npm")]
    public async Task Yjs_throws_on_the_updates_that_are_refused_for_that_reason()
    {
        string[] errors = await AskAsync("load", ValidationTests.Fatal.Select(static one => new[] { Hex(one.Hex) }));

        Assert.Empty(ValidationTests.Fatal.Where((_, i) => errors[i].Length == 0));
    }

    [TraceFact]
    [Trait("Category", "Long")]
    public async Task A_paper_typed_key_by_key_merges_to_the_size_of_Yjs_own_encoding()
    {
        byte[][] trace = [.. (await AskAsync("trace", [TraceFactAttribute.Trace]))[0].Split(' ')
            .Select(Convert.FromBase64String)];

        byte[] merged = Merge(trace[2..]).Encode();

        output.WriteLine($"{trace.Length - 2} updates merge to {merged.Length} bytes; Yjs takes {trace[1].Length}");
        Assert.InRange(merged.Length, 0, trace[1].Length * 1.05);
        Assert.Equal([Encoding.UTF8.GetString(trace[0])], await AskAsync("text", [merged]));
    }

    private static async Task CheckHistoriesAsync(int first, int count) =>
        Assert.Equal(count, (await AskAsync("history", (await HistoriesAsync(first, count)).Select(Serve))).Length);

    private static object Serve(History history)
    {
        var random = new Random(history.Seed);
        byte[][] shuffled = [.. history.Updates, .. random.GetItems(history.Updates, 10)];
        random.Shuffle(shuffled);
        Assert.All(shuffled, static update => Assert.True(YjsUpdate.TryValidate(update, out string? error), error));
        UpdateSet all = Merge(shuffled);
        byte[][] some = shuffled[..(shuffled.Length / 8)];
        Assert.Equal(Merge(history.Updates).Encode(), all.Encode());
        Assert.Equal(all.Encode(), Merge([Merge(some).Encode(), .. shuffled[some.Length..]]).Encode());
        UpdateSet partial = Merge(some);
        partial.Collect();
        all.Collect();
        return new
        {
            History = history,
            Merged = all.Encode(),
            Vector = all.StateVector(),
            Answers = history.Vectors.Select(vector => Since(all, vector)),
            Some = some,
            SomeMerged = partial.Encode(),
            SomeVector = Merge(some).StateVector(),
            Others = history.Updates.Except(some),
        };
    }

    private async Task CheckDamageAsync(int first, int count)
    {
        List<byte[][]> rooms = [];
        foreach (History history in await HistoriesAsync(first, count))
        {
            var random = new Random(history.Seed);
            for (int i = 0; i < 200; i++)
            {
                int index = random.Next(history.Updates.Length);
                byte[] damaged = [.. history.Updates[index]];
                damaged[random.Next(damaged.Length)] ^= (byte)(i % 2 == 0 ? 1 << random.Next(8) : random.Next(256));
                if (YjsUpdate.TryValidate(damaged, out _))
                {
                    byte[][] others = [.. history.Updates.Where((_, other) => other != index)];
                    rooms.Add([Merge([damaged, .. others]).Encode()]);
                }
            }
        }

        string[] errors = await AskAsync("load", rooms);

        output.WriteLine($"{rooms.Count} of {200 * count} damaged updates were accepted");
        Assert.InRange(rooms.Count, 20 * count, 180 * count);
        Assert.All(rooms, static room => Assert.True(YjsUpdate.TryValidate(room[0], out string? error), error));
        Assert.All(errors, static error => Assert.True(error.Length == 0, error));
    }

    private static async Task<History[]> HistoriesAsync(int first, int count) =>
        JsonSerializer.Deserialize<History[]>(await Node.RunAsync("histories.mjs", "", $"{first}", $"{count}"))!;

    private static async Task<string[]> AskAsync<T>(string check, IEnumerable<T> cases) =>
        JsonSerializer.Deserialize<string[]>(
            await Node.RunAsync("oracle.mjs", JsonSerializer.Serialize(cases), check))!;

    public sealed record History(int Seed, bool SplitsPairs, byte[][] Updates, byte[][] States, byte[][] Vectors);

    private sealed class TraceFactAttribute : FactAttribute
    {
        public TraceFactAttribute() => Skip = File.Exists(Trace) && InstalledFactAttribute.Find("npm") is not null
            ? null
            : "needs npm, and COREENGINE_DATA to name the editing traces";

        internal static string Trace =>
            $"{Environment.GetEnvironmentVariable("COREENGINE_DATA")}/editing-traces/automerge-paper.json.gz";
    }
}
