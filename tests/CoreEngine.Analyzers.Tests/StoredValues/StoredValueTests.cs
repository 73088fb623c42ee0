using System;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using System.Text.RegularExpressions;
using System.Threading.Tasks;
using Xunit;

// Goal: a stored value comes back equal, or is refused with the member's name. It never changes silently.
// Method: a seed draws releases, values and one edit of each kind. The releases are compiled with the generator, and
// each value goes through real engines from a release to itself and to its edited ones. What the manual calls stored
// or safe must not be refused.

namespace CoreEngine.Analyzers.Tests.StoredValues;

public sealed class StoredValueTests
{
    private const int EditsPerRelease = 6;
    private const int SamplesPerRelease = 3;

    /// <summary>COREENGINE_VALUES_SEEDS replaces them by a list such as "7 8 9".</summary>
    public static TheoryData<int> LongSeeds =>
    [
        .. Environment.GetEnvironmentVariable("COREENGINE_VALUES_SEEDS")?.Split(' ')
            .Select(static it => int.Parse(it, CultureInfo.InvariantCulture)) ?? Enumerable.Range(2, 10),
    ];

    [Theory]
    [Trait("Category", "Slow")]
    [InlineData(1)]
    public async Task A_value_comes_back_equal_or_is_refused(int seed)
    {
        (Unit First, Unit[] Edited)[] families = [.. Draw(new Random(seed))];
        new Build([.. families.SelectMany(static it => it.Edited.Prepend(it.First))]).Load();
        List<(Unit Before, Unit After, string Text)> faults = [];
        foreach ((Unit first, Unit[] edited) in families)
        {
            faults.AddRange((await CheckAsync(first, edited)).Select(it => (first, it.After, it.Text)));
        }

        if (faults is [var (before, changed, _), ..])
        {
            IEnumerable<string> lines = faults.Select(static it =>
                $"{it.After.Name}, edit '{it.After.Edit.Name}' {it.After.Edit.Subject?.Name}, {it.Text}");
            Assert.Fail($"Seed {seed}:\n{string.Join('\n', lines)}\n\nBefore:\n{before}\n\nAfter:\n{changed}");
        }
    }

    [Theory]
    [Trait("Category", "Long")]
    [MemberData(nameof(LongSeeds))]
    public Task Many_values_come_back_equal_or_are_refused(int seed) => A_value_comes_back_equal_or_is_refused(seed);

    /// <summary>Draws releases until each kind of edit has found something to change.</summary>
    private static IEnumerable<(Unit First, Unit[] Edited)> Draw(Random random)
    {
        var waiting = Edits.All.OrderBy(_ => random.Next()).ToList();
        for (int count = 0; waiting is not [];)
        {
            var types = new TypeDraw(random);
            Release release = types.Release();
            var edits = new Edits(release, types, random);
            Edit[] made = [.. waiting.Select(edits.Make).OfType<Edit>().Take(EditsPerRelease)];
            if (waiting.RemoveAll(kind => made.Any(it => it.Name == kind.Name)) > 0)
            {
                var values = new ValueDraw(release, random.Next(), isSample: true);
                Instance[] samples = [.. Enumerable.Range(0, SamplesPerRelease).Select(_ => values.Root())];
                yield return (
                    new($"R{count++}", new(release) { IsSafe = true }, samples),
                    [.. made.Select(it => new Unit($"R{count++}", it, []))]);
            }
        }
    }

    private static async Task<IEnumerable<(Unit After, string Text)>> CheckAsync(Unit first, Unit[] edited)
    {
        ILookup<bool, Unit> builds = edited.Prepend(first).ToLookup(it => it.Errors is "");

        // A cached reply costs a snapshot, and is read much as a store's value is. So one sample is enough for it.
        Trial[] trials =
        [
            .. from after in first.Errors is "" ? builds[true] : []
               from sample in Enumerable.Range(0, SamplesPerRelease)
               from route in Enum.GetValues<Route>()
               where after == first || (route < Route.Reply && (route != Route.CachedReply || sample == 0))
               select new Trial(first, after, sample, route),
        ];
        await Trial.RunAsync(trials);
        return
        [
            .. from unit in builds[false]
               let fault = Judge(unit.Errors, unit.Edit)
               where fault is not null
               select (unit, $"Build: {fault}"),
            .. from trial in trials
               let fault = Judge(first, trial)
               where fault is not null
               select (trial.After, $"sample {trial.Sample}, {trial.Route}: {fault}"),
        ];
    }

    private static string? Judge(Unit first, Trial trial)
    {
        // The manual says that such text is refused, except that a reply replaces it.
        Instance sample = first.Samples[trial.Sample];
        bool isBroken = new Source(first.Release).Of(sample, new DeclaredType(sample.Type.Id))
            .Contains(Scalars.HalfPair.Source, StringComparison.Ordinal);
        return trial switch
        {
            { Route: Route.Reply or Route.CachedReply } when isBroken => null,
            { Refusal: { } refusal } when isBroken => Judge(refusal, new(first.Release)),
            { Refusal: { } refusal } => Judge(refusal, trial.IsSent ? trial.After.Edit : first.Edit),
            _ => new Oracle(first.Release, trial.After.Release, trial.Route).Compare(sample, trial.Result),
        };
    }

    private static string? Judge(string refusal, Edit edit) => edit.IsSafe ? $"wrongly refused: {refusal}"
        : Regex.IsMatch(refusal, $"(ember|enamed|Choice|Type|Alias){edit.Subject?.Id ?? 1}") ? null
        : $"the refusal does not name the member: {refusal}";
}
