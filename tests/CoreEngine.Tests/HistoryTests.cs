using System;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Tests.Feed;
using CoreEngine.Tests.Support;
using Xunit;
using static CoreEngine.Tests.Documents.DocumentSteps;

namespace CoreEngine.Tests;

/// <summary>What left one history of a group is never taken for a part of another.</summary>
public sealed class HistoryTests
{
    [SimulatedFact]
    public async Task Each_restore_and_format_begins_a_later_history_that_restarts_keep()
    {
        await using var replica = new Replica();
        List<Receipt> receipts = [await replica.StartAsync(null)];
        byte[] backup = await replica.BackupAsync();
        foreach (byte[]? source in (byte[]?[])[backup, backup, null, backup])
        {
            receipts.Add(await replica.StartAsync(source));
            await replica.ReopenAsync();
            Receipt later = await replica.WriteAsync();
            Assert.Equal(receipts[^1].Token.History, later.Coordinate.History);
            Assert.Equal(later.Coordinate.History, replica.Group.History);
        }

        Assert.All(receipts.Zip(receipts.Skip(1)), static pair =>
        {
            Assert.InRange(pair.First.Token.History, 1UL, pair.Second.Token.History - 1);
            Assert.True(pair.First.Coordinate.LeaderEpoch < pair.Second.Coordinate.LeaderEpoch);
            Assert.Equal(pair.Second.Token, pair.First.Token.Join(pair.Second.Token));
        });
    }

    [SimulatedFact]
    public async Task A_lost_token_is_refused_at_once_whether_its_index_is_ahead_kept_or_trimmed()
    {
        await using var replica = new Replica();
        SessionToken saved = (await replica.StartAsync(null)).Token;
        byte[] backup = await replica.BackupAsync();
        SessionToken lost = (await replica.WriteAsync(10)).Token;
        SessionToken own = (await replica.StartAsync(backup)).Token;
        Assert.Equal(RefusalCode.None, await ReadAsync(saved));
        Assert.Equal(RefusalCode.NoHistory, await ReadAsync(lost));
        _ = await replica.WriteAsync(20);
        Assert.Equal(RefusalCode.NoHistory, await ReadAsync(lost));
        await replica.TrimAsync(lost.Index);
        Assert.Equal(RefusalCode.NoHistory, await ReadAsync(lost));
        Assert.Equal(RefusalCode.None, await ReadAsync(own));

        async Task<RefusalCode> ReadAsync(SessionToken token) =>
            (await replica.Group.ReadAsync(Read.AtLeast(token).Within(Cluster.Patience))).Refusal.Code;
    }

    /// <summary>Another consumer keeps the trimmed entries in memory, so the feed could serve them.</summary>
    [SimulatedFact]
    public async Task A_trimmed_coordinate_of_another_history_resumes_with_a_snapshot()
    {
        await using var replica = new Replica();
        _ = await replica.StartAsync(null);
        LineCoordinate lost = (await replica.WriteAsync(5)).Coordinate;
        _ = await replica.StartAsync(null);
        await using IAsyncEnumerator<FeedItem> other = replica.Group.ReadFeedAsync().GetAsyncEnumerator();
        Assert.True(await other.MoveNextAsync());
        _ = await replica.WriteAsync(20);
        await replica.TrimAsync(lost.Index);

        var consumer = new Projection();
        await foreach (FeedItem item in replica.Group.ReadFeedAsync(lost, follow: false))
        {
            await consumer.TakeAsync(item);
        }

        Assert.Equal(await Projection.LiveAsync(replica.Group), consumer.Lines);
    }

    [SimulatedFact]
    public async Task Forced_recovery_begins_a_history()
    {
        await using Cluster cluster = await Cluster.OpenAsync(3, QuickClose);
        _ = await cluster.LeaderAsync();
        await cluster.StopAsync(1);
        _ = await cluster.LeaderAsync(2);
        SessionToken lost = (await cluster.CommitAsync(1, replica: 2)).Token;
        await cluster.StopAsync(2);
        await cluster.StopAsync(3);
        await cluster.StartAsync(1);

        Assert.Equal(Outcome.Committed, (await cluster.Group(1).ForceRecoverAsync(acceptDataLoss: true)).Outcome);
        Assert.True((await cluster.CommitAsync(2)).Token.History > lost.History);
        Assert.Equal(RefusalCode.NoHistory, (await cluster.Group(1).ReadAsync(Read.AtLeast(lost))).Refusal.Code);
    }

    [Theory]
    [InlineData(0, 0)]
    [InlineData(-1, 5)]
    [InlineData(1_700_000_000_000_000_000, 1UL << 52)]
    public void A_clock_that_is_unset_or_behind_still_gives_new_and_different_histories(long wallNs, ulong past)
    {
        ulong[] ids = [.. Enumerable.Range(1, 20)
            .Select(seed => HistoryTerms.IdOf(HistoryTerms.FirstTerm(wallNs, past, (ulong)seed)))];
        Assert.Distinct(ids);
        Assert.True(ids.Min() > HistoryTerms.IdOf(past));
    }

    [Fact]
    public void Terms_fit_a_double_until_2054_and_those_of_released_versions_are_history_zero()
    {
        long wallNs = (new DateTime(2054, 1, 1) - DateTime.UnixEpoch).Ticks * 100;
        Assert.InRange(HistoryTerms.FirstTerm(wallNs, 0, 1), 1UL << 52, 1UL << 53);
        Assert.Equal(0UL, HistoryTerms.IdOf((4000UL << 32) + 1_000_007));
    }

    private sealed class Replica : IAsyncDisposable
    {
        private readonly Cluster _cluster = Cluster.Unformatted(1, QuickClose);
        private Engine? _engine;
        private ulong _key;

        internal Group Group => _engine!.Groups[0];

        /// <summary>Restores a backup or formats, and commits one command.</summary>
        internal async Task<Receipt> StartAsync(byte[]? backup)
        {
            if (_engine is not null)
            {
                await _engine.DisposeAsync();
                Directory.Delete(_cluster.Directory(1), recursive: true);
            }

            if (backup is null)
            {
                _cluster.Format(1);
            }
            else
            {
                using var stream = new MemoryStream(backup);
                _ = await Engine.RestoreAsync(stream, _cluster.OptionsOf(1));
            }

            await ReopenAsync();
            return await WriteAsync();
        }

        internal async Task ReopenAsync()
        {
            await (_engine?.DisposeAsync() ?? default);
            _engine = await Engine.OpenAsync(_cluster.OptionsOf(1));
            _ = await _engine.OpenGroupAsync("test", new Projection(), GroupOptions.Raft());
        }

        internal async Task<Receipt> WriteAsync(int count = 1)
        {
            Receipt last = default;
            for (int i = 0; i < count; i++)
            {
                last = await Projection.CommitAsync(Group, BitConverter.GetBytes(++_key), _key);
            }

            return last;
        }

        internal async Task TrimAsync(ulong past)
        {
            Assert.True((await Group.SnapshotAsync()).IsTaken);
            await UntilAsync(() => Task.FromResult(Group.Frontiers.Trimmed > past));
        }

        internal async Task<byte[]> BackupAsync()
        {
            using var stream = new MemoryStream();
            _ = await _engine!.BackupAsync(stream);
            return stream.ToArray();
        }

        public async ValueTask DisposeAsync()
        {
            await (_engine?.DisposeAsync() ?? default);
            await _cluster.DisposeAsync();
        }
    }
}
