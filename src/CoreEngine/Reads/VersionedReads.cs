using System;
using CoreEngine.Context;
using CoreEngine.Model;

namespace CoreEngine.Reads;

/// <summary>Runs an AsOf read on the state machine's thread, against the current state or an older view.</summary>
internal static class VersionedReads
{
    internal static void Run(GroupContext group, in ReadyRead read)
    {
        ulong index = read.Request.Level.Amount;
        if (index == group.Frontiers.Applied)
        {
            read.Request.Run(group.Machine, read.Point);
            return;
        }

        try
        {
            RunOnView(group, read, index);
        }
        catch (Exception error)
        {
            // Application code: the exception goes to the caller of the read.
            read.Request.Fail(error);
        }
    }

    private static void RunOnView(GroupContext group, in ReadyRead read, ulong index)
    {
        var versioned = group.Machine as IVersionedMachine;
        ulong oldest = versioned?.OldestVersion ?? 0;
        IStateMachine? view = oldest != 0 && index >= oldest ? versioned!.ViewAsOf(index) : null;
        if (view is null)
        {
            read.Request.Run(
                group.Machine, ReadResult.Refused(new Refusal(RefusalCode.NoHistory, index, oldest)));
            return;
        }

        read.Request.Run(view, read.Point);
    }
}
