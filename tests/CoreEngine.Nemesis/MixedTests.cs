// Goal: faults of all kinds, one after another and on top of what the last one left. Method: a schedule drawn from a
// seed, the same that "build.sh nemesis" runs for any length.
using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Nemesis.Machine;
using CoreEngine.Nemesis.Mixed;
using Xunit;

namespace CoreEngine.Nemesis;

public sealed class MixedTests(ITestOutputHelper notes)
{
    [Fact]
    public async Task Nemesis_mixed_faults_by_a_seeded_schedule() =>
        notes.WriteLine(await RunAsync(hotStuff: false, seconds: 8));

    [Fact]
    [Trait("Category", "Long")]
    public async Task Nemesis_mixed_faults_on_HotStuff_with_an_equivocating_member() =>
        notes.WriteLine(await RunAsync(hotStuff: true, seconds: 60));

    [NeedsFact(Need.PowerCut)]
    [Trait("Category", "Long")]
    public async Task Nemesis_on_HotStuff_with_full_disks_pauses_restarts_and_key_changes() =>
        notes.WriteLine(await RunAsync(
            hotStuff: true,
            seconds: 0,
            ["all disks full", "SIGSTOP of the leader", "rolling restart", "key rotation"]));

    private Task<string> RunAsync(bool hotStuff, int seconds, string[]? only = null) => MixedRun.RunAsync(
        1, hotStuff, false, null, TimeSpan.FromSeconds(seconds), notes.WriteLine, only, CancellationToken.None);
}
