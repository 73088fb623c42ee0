using System.Linq;

namespace CoreEngine.Simulation;

/// <summary>Checks whether a group has bootstrapped or still can. Bootstrap needs all initial members.</summary>
internal static class BootstrapPhase
{
    /// <summary>Whether a replica of the healed quorum with an intact disk has completed bootstrap.</summary>
    internal static bool HasFounded(World world, bool[] core)
    {
        bool any = false;
        foreach (SimulatedReplica replica in world.Replicas)
        {
            any |= core[replica.Id] && !replica.Disk.Faults.IsHarmed && replica.HasFounded;
        }

        return any;
    }

    /// <summary>Whether the disks of all initial members are intact, so that they can still bootstrap.</summary>
    internal static bool AreDisksSound(World world) =>
        world.Replicas.All(replica => !IsInitialMember(world, replica) || !replica.Disk.Faults.IsHarmed);

    /// <summary>Whether the replica is in the group's first configuration.</summary>
    internal static bool IsInitialMember(World world, SimulatedReplica replica) =>
        replica.Id <= (world.Options.Founders ?? world.Options.Replicas);

    /// <summary>Whether all initial members know each other's incarnations.</summary>
    internal static bool HaveAllFounded(World world)
    {
        bool all = true;
        foreach (SimulatedReplica replica in world.Replicas)
        {
            all &= !IsInitialMember(world, replica) || replica.HasFounded;
        }

        return all;
    }

    /// <summary>Starts the replica if it belongs to the healed quorum, and stops it otherwise.</summary>
    internal static void Prepare(SimulatedReplica replica, bool isCore)
    {
        // A replica that is shutting down gracefully stops now.
        if (replica.IsRunning && (!isCore || !replica.IsSound || replica.Runtime.IsClosing))
        {
            replica.Kill();
        }

        if (isCore && !replica.IsRunning)
        {
            replica.Start();
        }
    }
}
