using System;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Documents;
using Xunit;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>Goal: neither a wrong clock nor a busy document hides changes that have not spread. Method: give the rule
/// the comparisons that each replica would make.</summary>
public sealed class DocumentLagTests
{
    private static readonly TimeSpan Drift = TimeSpan.FromMinutes(1);

    [Theory]
    [InlineData(1, new[] { 5, 0, 0 })]
    [InlineData(2, new[] { 0, -5, 0 })]
    [InlineData(2, new[] { 5, 0 })]
    [InlineData(2, new[] { 0, 5 })]
    public void A_wrong_clock_makes_exactly_one_replica_unready(int unready, int[] minutes)
    {
        int[] ids = [.. Enumerable.Range(1, minutes.Length)];
        Assert.Equal([unready], ids.Where(id => !new DocumentLag((uint)id, Drift).Record(SeenBy(id), false, false)));

        Copies SeenBy(int self) => new(new(), [
            .. from id in ids.Except([self])
               let skew = TimeSpan.FromMinutes(minutes[id - 1] - minutes[self - 1])
               select new PeerCopy((uint)id, new())
               {
                   IsListening = true,
                   HasAnswered = true,
                   ClockSkew = skew,
                   IsRefused = skew > Drift,
                   Lacked = skew > Drift ? 1 : 0,
                   Owed = skew < -Drift ? 1 : 0,
               }]);
    }

    [SimulatedFact]
    public async Task The_verdict_on_a_busy_document_expires()
    {
        var lag = new DocumentLag(1, Drift);
        for (int round = 0; round < 2; round++)
        {
            Assert.True(lag.Record(new(new(), []), isWaiting: false, isFull: false));
            Assert.True(lag.RecordBusy(isReadyAtFirst: false));
            await Ambient.Delay(16_000);
            Assert.False(lag.RecordBusy(isReadyAtFirst: false));
        }
    }
}
