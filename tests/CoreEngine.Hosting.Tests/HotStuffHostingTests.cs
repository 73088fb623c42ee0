// Goal: a hosted HotStuff group takes options from code, and its errors and warnings name the real cause.
// Method: generic hosts with real directories and keys.
using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Crypto;
using CoreEngine.Model;
using Microsoft.Extensions.Options;
using Xunit;

namespace CoreEngine.Hosting.Tests;

public sealed class HotStuffHostingTests
{
    [SimulatedFact]
    public async Task A_validator_from_code_joins_the_configured_options()
    {
        await using var cluster = new HostCluster(1, static add => add.AddGroup<Tally>("a").ConfigureHotStuff(
            "a", static options => options with { ValidateCommand = static bytes => bytes.IndexOf("bad"u8) < 0 }));
        await cluster.PrepareHotStuffAsync("a");
        await cluster.StartAllAsync();

        Assert.Equal(1, (await HostCluster.CommitAsync(cluster.Group<Tally>(), new Add("good"))).Reply.Value);
        CommandResult<Total> result = await cluster.Group<Tally>().ProposeAsync(new Add("bad"));
        Assert.Equal(RefusalCode.InvalidCommand, result.Receipt.Refusal.Code);
    }

    [SimulatedFact]
    public async Task HotStuff_options_for_a_Raft_or_unknown_group_stop_the_start()
    {
        await using var raft =
            new HostCluster(1, static add => add.AddGroup<Tally>("a").ConfigureHotStuff("a", static it => it));
        Exception error = await Assert.ThrowsAnyAsync<OptionsValidationException>(() => raft.StartAsync(1));
        Assert.Contains("Groups:a:Protocol must be HotStuff", error.Message, StringComparison.Ordinal);

        await using var unknown = new HostCluster(1, static add => add.ConfigureHotStuff("b", static it => it));
        await Assert.ThrowsAsync<ArgumentException>(() => unknown.StartAsync(1));
    }

    [SimulatedFact]
    public async Task A_callback_that_discards_the_stored_ID_is_named()
    {
        GroupOptions? replacement = null;
        await using var cluster = new HostCluster(1, add => add.AddGroup<Tally>("a", it => replacement ?? it));
        await cluster.PrepareHotStuffAsync("a");
        await cluster.StartAllAsync();
        await cluster.StopAsync(1);

        replacement = GroupOptions.HotStuff(KeyFiles.Load(cluster.Root, 1), new() { AllowUnauthenticatedPeers = true });
        Exception error = await Assert.ThrowsAnyAsync<OptionsValidationException>(() => cluster.StartAsync(1));
        Assert.Matches("Groups:a:Group is discarded.*callback returns new GroupOptions", error.Message);
    }

    [SimulatedTheory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Advertise_draws_a_warning_only_if_the_user_set_it(bool isSet)
    {
        await using var cluster = new HostCluster(1, static add => add.AddGroup<Tally>("a"));
        await cluster.PrepareHotStuffAsync("a");
        cluster.Settings["Advertise"] = isSet ? $"{cluster.PeerOf(1).EndPoint}" : null;
        await cluster.StartAllAsync();
        await cluster.StopAsync(1);

        Assert.Equal(isSet, cluster.Log.Any(static it => it.Contains("Advertise has no", StringComparison.Ordinal)));
    }

    [SimulatedFact]
    public async Task A_lost_directory_is_told_to_get_a_new_key()
    {
        await using var cluster = new HostCluster(1, static add => add.AddGroup<Tally>("a"));
        await cluster.PrepareHotStuffAsync("a");
        Directory.Delete(cluster.DirectoryOf(1), recursive: true);

        Exception error = await Assert.ThrowsAsync<EngineOpenException>(() => cluster.StartAsync(1));
        Assert.Contains("is lost, the replica needs a new key", error.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("FormatIfEmpty", error.Message, StringComparison.Ordinal);
    }
}
