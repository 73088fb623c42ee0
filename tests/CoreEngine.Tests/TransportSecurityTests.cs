// Goal: replicas that prove who they are replicate as others do, and go on while certificates and the authority itself
// are replaced; whoever cannot prove it stays outside. Method: three engines with files that change under them.
using System;
using System.Collections.Concurrent;
using System.IO;
using System.Linq;
using System.Net;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Transport.Tls;
using CoreEngine.Model;
using CoreEngine.Tests.Support;
using Xunit;

namespace CoreEngine.Tests;

public sealed class TransportSecurityTests : IDisposable
{
    private readonly TrialCertificates _trial = new(Cluster.Id);
    private readonly ConcurrentQueue<string> _lines = [];

    public void Dispose() => _trial.Dispose();

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Authority_is_replaced_while_every_proposal_commits()
    {
        await using Cluster cluster = await OpenAsync(3);
        uint leader = await cluster.LeaderAsync();
        Assert.Contains("TLS 1.3 as replica-1.", cluster.Engine(1).Backends, StringComparison.Ordinal);
        Assert.Contains("io_uring over TCP", cluster.Engine(1).Backends, StringComparison.Ordinal);
        using var stop = new CancellationTokenSource();
        Task<ulong> traffic = ProposeAsync(cluster, leader, stop.Token);
        using TestAuthority next = TrialCertificates.NewAuthority();
        string both = _trial.Authority.RootPem + next.RootPem;
        (TestAuthority Issuer, string Trust)[] steps =
            [(_trial.Authority, both), (next, both), (next, next.RootPem)];
        for (int step = 0; step < steps.Length; step++)
        {
            for (uint replica = 1; replica <= 3; replica++)
            {
                int renewals = Renewals();
                _ = _trial.Write(replica, steps[step].Issuer, steps[step].Trust);
                await UntilAsync(() => Renewals() > renewals);
            }
        }

        // Who missed a frame while its link was made anew catches up by itself.
        await stop.CancelAsync();
        ulong proposals = await traffic;
        Receipt last = await cluster.CommitAsync(99, replica: leader);
        for (uint replica = 1; replica <= 3; replica++)
        {
            await cluster.Group(replica).WaitAsync(Frontier.Applied, last.Coordinate.Index).WaitAsync(Cluster.Patience);
        }

        Assert.True(proposals > 0);
        Assert.DoesNotContain(_lines, static line => line.Contains("Certificate", StringComparison.Ordinal)
            && line.Contains("refused", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_membership_change_does_not_record_a_wildcard_listen_address()
    {
        await using Cluster cluster = await OpenAsync(
            3, change: options => options with { Listen = new IPEndPoint(IPAddress.Any, options.Listen.Port) });
        uint leader = await cluster.LeaderAsync();
        _ = await cluster.CommitAsync(1, replica: leader);
        Group group = cluster.Group(leader);
        using var timeout = new CancellationTokenSource(Cluster.Patience);
        while (group.Members.Members.Count == 3)
        {
            _ = await group.RemoveAsync((leader % 3) + 1, timeout.Token);
        }

        Assert.Contains(group.Members.Members, static member => member.Address is not null);
        Assert.DoesNotContain(group.Members.Members, static member => IPAddress.Any.Equals(member.Address?.Address));
    }

    [Fact]
    public async Task Replica_of_a_foreign_authority_stays_outside_until_its_files_are_right()
    {
        using TestAuthority foreign = TrialCertificates.NewAuthority();
        await using Cluster cluster = await OpenAsync(3, foreigner: 3, foreign);
        await UntilAsync(() => _lines.Any(static line =>
            line.Contains("CertificateUntrusted", StringComparison.Ordinal)));

        // A group begins when all its founders have met: one of them is a stranger.
        Assert.All(new uint[] { 1, 2, 3 }, replica => Assert.Equal(0ul, cluster.Group(replica).Frontiers.Committed));
        _ = _trial.Write(3, _trial.Authority, _trial.Authority.RootPem);
        uint leader = await cluster.LeaderAsync();
        Receipt receipt = await cluster.CommitAsync(2, replica: leader);
        await cluster.Group(3).WaitAsync(Frontier.Applied, receipt.Coordinate.Index).WaitAsync(Cluster.Patience);
    }

    [Fact]
    public async Task Files_that_cannot_work_are_named_at_opening_and_at_reloading()
    {
        await using Cluster cluster = await OpenAsync(1);
        Assert.False(cluster.Engine(1).ReloadCredentials());
        TransportSecurity files = _trial.Of(1);
        await File.WriteAllTextAsync(files.KeyFile, "nothing");
        EngineOpenException error = Assert.Throws<EngineOpenException>(() => cluster.Engine(1).ReloadCredentials());
        Assert.Contains("does not contain the key of the", error.Message, StringComparison.Ordinal);
        await cluster.StopAsync(1);
        error = await Assert.ThrowsAsync<EngineOpenException>(() => cluster.StartAsync(1));
        Assert.Contains("does not contain the key of the", error.Message, StringComparison.Ordinal);

        // The port and the directory are free again after the refusal.
        _ = _trial.Write(1, _trial.Authority, _trial.Authority.RootPem);
        await cluster.StartAsync(1);
        await cluster.CommitAsync(1);
    }

    [Fact]
    public async Task Address_off_loopback_is_for_the_secured_only()
    {
        Cluster? plain = null;
        ArgumentException error = await Assert.ThrowsAsync<ArgumentException>(
            async () => plain = await Cluster.OpenAsync(1, AnyAddress));
        Assert.Contains("TransportSecurity", error.Message, StringComparison.Ordinal);
        Assert.Null(plain);
        await using Cluster cluster = await OpenAsync(1, change: AnyAddress);
        await cluster.CommitAsync(1);
    }

    [Fact]
    public async Task Health_names_a_certificate_whose_renewal_is_overdue()
    {
        await using Cluster cluster = await OpenAsync(1);
        DateTimeOffset now = Ambient.UtcNow;
        Assert.False(IsOverdue(now.AddDays(-1), now.AddHours(12)));
        Assert.True(IsOverdue(now.AddDays(-1), now.AddHours(2)));
        Assert.False(IsOverdue(now.AddDays(-1), now.AddDays(20)));

        bool IsOverdue(DateTimeOffset from, DateTimeOffset until)
        {
            PemPair pair = _trial.Authority.Issue(Cluster.Id, 1, from, until);
            File.WriteAllText(_trial.Of(1).CertificateFile, pair.Certificate);
            File.WriteAllText(_trial.Of(1).KeyFile, pair.Key);
            _ = cluster.Engine(1).ReloadCredentials();
            return cluster.Engine(1).Findings.List().Findings.Any(
                static it => it.Serves && it.Cause?.Contains("expires soon", StringComparison.Ordinal) == true);
        }
    }

    [Fact]
    public async Task Without_credentials_there_are_none_to_reload()
    {
        await using Cluster cluster = await Cluster.OpenAsync(1);
        Assert.Throws<InvalidOperationException>(() => cluster.Engine(1).ReloadCredentials());
    }

    private static EngineOptions AnyAddress(EngineOptions options) =>
        options with { Listen = new IPEndPoint(IPAddress.Any, options.Listen.Port) };

    private static async Task<ulong> ProposeAsync(Cluster cluster, uint leader, CancellationToken stop)
    {
        ulong count = 0;
        while (!stop.IsCancellationRequested)
        {
            Receipt receipt = await cluster.Group(leader).ProposeAsync(RecordingMachine.Command(count), default);
            Assert.True(receipt.Outcome == Outcome.Committed, $"proposal {count}: {receipt}");
            count++;
        }

        return count;
    }

    private int Renewals() =>
        _lines.Count(static line => line.Contains("credentials were renewed: ", StringComparison.Ordinal));

    private Task<Cluster> OpenAsync(
        int replicas,
        uint foreigner = 0,
        TestAuthority? foreign = null,
        Func<EngineOptions, EngineOptions>? change = null)
    {
        for (uint replica = 1; replica <= replicas; replica++)
        {
            TestAuthority issuer = replica == foreigner ? foreign! : _trial.Authority;
            _ = _trial.Write(replica, issuer, issuer.RootPem);
        }

        return Cluster.OpenAsync(replicas, options => (change is null ? options : change(options)) with
        {
            TransportSecurity = _trial.Of(options.Replica),
            ProposalTimeout = TimeSpan.FromSeconds(3),
            Log = _lines.Enqueue,
        });
    }
}
