using System.Globalization;
using System.Linq;
using System.Runtime.InteropServices;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Nemesis.Machine;

namespace CoreEngine.Nemesis.Cluster;

/// <summary>What the nemesis does to a replica's process, besides starting and killing it.</summary>
internal static class ReplicaFaults
{
    /// <summary>The ID of the replica itself. If its launcher forks, that is the launcher's child.</summary>
    internal static int ProcessId(this ServerProcess replica)
    {
        int id = replica.Process.Id;
        return !replica.Through.Contains("--fork") ? id : Shell.TryRun(out string child, "pgrep", "-P", $"{id}")
            ? int.Parse(child, CultureInfo.InvariantCulture)
            : throw new ClusterException($"replica {replica.Replica} has ended:\n{replica.Tail()}");
    }

    /// <summary>Asks the process to shut down, and requires exit code 0.</summary>
    internal static async Task StopCleanlyAsync(this ServerProcess replica)
    {
        if (await replica.StopAsync() is not 0 and int code)
        {
            throw new ClusterException(
                $"replica {replica.Replica} was stopped and exited with {code}:\n{replica.Tail()}");
        }
    }

    /// <summary>SIGSTOP: the process does nothing more, its sockets stay open.</summary>
    internal static void Pause(this ServerProcess replica) => Signal(replica, NativeMethods.SignalStop);

    /// <summary>SIGCONT.</summary>
    internal static void Resume(this ServerProcess replica) => Signal(replica, NativeMethods.SignalContinue);

    private static void Signal(ServerProcess replica, int signal)
    {
        if (NativeMethods.Kill(replica.ProcessId(), signal) != 0)
        {
            string reason = Marshal.GetLastPInvokeErrorMessage();
            throw new ClusterException($"signal {signal} to replica {replica.Replica}: {reason}");
        }
    }
}
