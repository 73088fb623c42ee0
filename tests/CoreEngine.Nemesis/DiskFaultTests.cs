// Goal: a disk that is full, fails or was swapped for an empty one is named, costs nothing that was acknowledged, and
// does not stop the others. Method: small file systems of their own, strace that lets calls fail, a directory formatted
// anew under an old number.
using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Nemesis.Cluster;
using CoreEngine.Nemesis.Machine;
using Xunit;

namespace CoreEngine.Nemesis;

public sealed class DiskFaultTests(ITestOutputHelper notes)
{
    private const string Writes = "pwritev2,pwrite64,fdatasync,fsync";
    private const int LogWritesInFlightMax = 8;
    private const int SegmentBytes = 1024 * 1024;
    private const int ValueBytes = 16 * 1024;

    [NeedsFact(Need.MemoryDisk)]
    public async Task Nemesis_full_disk_of_the_leader_refuses_by_name_and_goes_on_when_there_is_room()
    {
        using var stage = new Stage();
        await StartOnMemoryAsync(stage);
        ServerProcess leader = await stage.Cluster.FindLeaderAsync();
        using (new Ballast(Path.GetDirectoryName(leader.DataDirectory)!))
        {
            await stage.Cluster.WaitAsync(
                _ => stage.Load.Book.Refused.Any(
                    static one => one.Reason.Contains("free space", StringComparison.Ordinal)),
                "no write was refused for want of free space");
        }

        await stage.Load.GoesOnAsync();
        Assert.True(leader.IsRunning, leader.Tail());
        notes.WriteLine(await stage.JudgeAsync());
    }

    [NeedsFact(Need.MemoryDisk)]
    public async Task Nemesis_full_disk_of_a_follower_does_not_stop_the_others_and_a_restart_with_room_catches_up()
    {
        using var stage = new Stage();
        await StartOnMemoryAsync(stage);
        ServerProcess follower = stage.Cluster.Others(await stage.Cluster.FindLeaderAsync())[0];
        using (new Ballast(Path.GetDirectoryName(follower.DataDirectory)!))
        {
            // More than the segments hold that it had prepared.
            await stage.Load.GoesOnAsync(5 * SegmentBytes / ValueBytes);
        }

        await follower.KillAsync();
        await follower.StartAsync();
        await stage.Cluster.CaughtUpAsync(follower);
        notes.WriteLine(await stage.JudgeAsync());
    }

    [NeedsFact(Need.Trace)]
    public async Task Nemesis_failed_write_of_the_leader_stops_it_for_good_and_the_others_go_on()
    {
        using var stage = new Stage();
        await stage.StartAsync(new ClusterShape { AreCallsSeen = true });
        ServerProcess leader = await stage.Cluster.FindLeaderAsync();
        await FailAsync(stage, leader, "pwritev2,fdatasync:error=EIO:when=5");
        await stage.Cluster.FindLeaderAsync(otherThan: leader);
        await stage.Load.GoesOnAsync();
        await leader.StartAsync();
        await stage.Cluster.CaughtUpAsync(leader);
        notes.WriteLine(await stage.JudgeAsync());
    }

    [NeedsFact(Need.Trace)]
    public async Task Nemesis_failed_sync_of_a_follower_stops_it_for_good_and_the_others_go_on()
    {
        using var stage = new Stage();
        var shape = new ClusterShape { SegmentBytes = SegmentBytes, AreCallsSeen = true };
        await stage.StartAsync(shape, pipeline: 2, ValueBytes);
        ServerProcess follower = stage.Cluster.Others(await stage.Cluster.FindLeaderAsync())[0];

        // A sync comes with every new segment; log writes carry their own.
        await FailAsync(stage, follower, "fdatasync:error=EIO:when=1");
        await stage.Load.GoesOnAsync();
        await follower.StartAsync();
        await stage.Cluster.CaughtUpAsync(follower);
        notes.WriteLine(await stage.JudgeAsync());
    }

    [Fact]
    public async Task Nemesis_wiped_disk_under_an_old_number_is_refused_and_counts_for_no_quorum()
    {
        using var stage = new Stage();
        await stage.StartAsync();
        ServerProcess leader = await stage.Cluster.FindLeaderAsync();
        ServerProcess[] others = stage.Cluster.Others(leader);
        ServerProcess wiped = others[0];
        await wiped.KillAsync();
        Directory.Delete(wiped.DataDirectory, recursive: true);
        stage.Cluster.Format(wiped);
        await wiped.StartAsync();
        await stage.Cluster.WaitAsync(
            _ => File.ReadAllText(leader.LogFile).Contains("Forgotten", StringComparison.Ordinal)
                && File.ReadAllText(others[1].LogFile).Contains("Forgotten", StringComparison.Ordinal),
            $"the peers did not say that replica {wiped.Replica} is refused as Forgotten");
        await stage.Load.GoesOnAsync();

        // The leader and the forgetful one are two of three, and still no quorum.
        await others[1].KillAsync();
        await stage.Load.StandsStillAsync();
        await others[1].StartAsync();
        await stage.Load.GoesOnAsync();
        notes.WriteLine(await stage.JudgeAsync([leader, others[1]]));
    }

    [Fact]
    public void A_trace_shows_the_calls_that_other_threads_or_the_exit_interrupt()
    {
        DiskCall[] calls = CallTrace.FromFailure(
        [
            "11    fsync(4</before>) = 0",
            "11    fdatasync(5</split> <unfinished ...>",
            "12    pwritev2(6</failed>, [...], 1, 4096, RWF_DSYNC <unfinished ...>",
            "13    --- SIGRT_2 {si_signo=SIGRT_2, si_code=SI_TKILL, si_pid=10, si_uid=0} ---",
            "12    <... pwritev2 resumed>)  = -1 EIO (Input/output error) (INJECTED)",
            "12    pwrite64(7</killed>, \"\"..., 512, 8192 <unfinished ...>",
            "11    <... fdatasync resumed>) = 0",
            "11    fsync(8</last> <unfinished ...>",
            "13    ???( <unfinished ...>",
            "12    <... pwrite64 resumed>)  = ?",
            "13    +++ exited with 1 +++",
        ]);
        Assert.Equal([new("/failed", "4096"), new("/split", null), new("/killed", "8192"), new("/last", null)], calls);
    }

    private static Task StartOnMemoryAsync(Stage stage)
    {
        const int Megabytes = 512;
        string Place(uint number) => stage.Make(() => new MemoryDisk(stage.Scratch, $"disk-{number}", Megabytes)).Path;
        return stage.StartAsync(
            new ClusterShape { DataPlace = Place, SegmentBytes = SegmentBytes }, pipeline: 2, ValueBytes);
    }

    /// <summary>Lets a call of a replica fail, and demands that it ends, names why, and tries it no more.</summary>
    /// <param name="stage">Where it runs.</param>
    /// <param name="replica">Whose calls.</param>
    /// <param name="inject">What is to fail, in strace's words.</param>
    private static async Task FailAsync(Stage stage, ServerProcess replica, string inject)
    {
        // The failure must hit the log. A new member stores its record first, and would write that one again.
        string record = Path.Combine(replica.DataDirectory, "membership");
        await stage.Cluster.WaitAsync(
            _ => File.ReadAllLines(record).All(static it => !it.Contains("\"CountedFor\":0", StringComparison.Ordinal)),
            "the members did not list their groups");
        await stage.Load.GoesOnAsync();
        using Strace trace = await CallTrace.AttachAsync(
            replica.ProcessId(), stage.Scratch.Sub("calls"), Writes, inject);
        int code = await replica.ExitAsync();
        DiskCall[] calls = await trace.ReadFromFailureAsync();
        Assert.True(code == 1, $"ended with {code}: {replica.Tail()}");
        Assert.Contains("fault: ", replica.Tail(), StringComparison.Ordinal);
        Assert.Contains("Input/output error", replica.Tail(), StringComparison.Ordinal);

        // The disk threads finish what was submitted before the failure: other files' calls, and log writes at other
        // offsets. The failed call is not repeated, and no sync may report its file as durable.
        DiskCall[] sameFile = [.. calls[1..].Where(call => call.Path == calls[0].Path)];
        Assert.DoesNotContain(sameFile, call => call.Offset is null || call == calls[0]);
        Assert.InRange(sameFile.Length, 0, calls[0].Offset is null ? 0 : LogWritesInFlightMax - 1);
    }
}
