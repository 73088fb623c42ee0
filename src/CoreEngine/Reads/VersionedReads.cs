using System;
using CoreEngine.Context;
using CoreEngine.Model;

namespace CoreEngine.Reads;

/// <summary>Runs an AsOf read on the state machine's thread, against the current state or an older view.</summary>
internal static class VersionedReads
{
    internal static void Run(GroupContext group, in ReadyRead read)
    {
        ulong place = read.Request.Level.Amount;
        if (place == group.Frontiers.Applied)
        {
            read.Request.Run(group.Machine, read.Point);
            return;
        }

        try
        {
            RunOnView(group, read, place);
        }
        catch (Exception error)
        {
            // Application code: the exception goes to the caller of the read.
            read.Request.Fail(error);
        }
    }

    private static void RunOnView(GroupContext group, in ReadyRead read, ulong place)
    {
        var versioned = group.Machine as IVersionedMachine;
        ulong oldest = versioned?.OldestVersion ?? 0;
        IStateMachine? view = oldest != 0 && place >= oldest ? versioned!.ViewAsOf(place) : null;
        if (view is null)
        {
            read.Request.Run(
                group.Machine, ReadResult.Refused(new Refusal(RefusalCode.NoHistory, place, oldest)));
            return;
        }

        read.Request.Run(view, read.Point);
    }
}
