using System;
using System.Text;
using CoreEngine.Context;
using CoreEngine.IO;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Releases;

/// <summary>Names the call in which a leader's process has ended, and bars one that has ended it twice.</summary>
/// <remarks>Such a call has no entry, so it is known by the hash of its command. A retry may have another key, or none.
/// A kill looks the same, but hardly hits a command twice without a run of it that returns. The executor's thread only.
/// </remarks>
internal sealed class CallMarker
{
    private const int EndsMax = 2;

    private readonly CommandMarker _marker;

    /// <summary>Otherwise this start tries every call again, because the state may have changed.</summary>
    private readonly bool _followsEnd;
    private readonly bool _hasSuspects;

    internal CallMarker(GroupContext group, CommandMarker marker)
    {
        _marker = marker;
        ref CallPage page = ref marker.Page.Call;
        page = marker.FollowsSameBuild ? page : default;
        Span<ulong> ends = page.Ends;
        _followsEnd = page.Running != 0;
        if (_followsEnd)
        {
            ends[..^1].CopyTo(ends[1..]);
            (ends[0], page.Running) = (page.Running, 0);
            string name = Encoding.UTF8.GetString(page.Name[..int.Min(page.NameLength, CallPage.NameBytesMax)]);
            group.Report(
                LogEvent.CommandFailed,
                $"the last process ended in {(name is "" ? "a command" : name)}, as after a kill or a stack overflow. "
                + (ends.Count(ends[0]) < EndsMax
                    ? "That call changed nothing, and a retry runs again"
                    : "It has done so before with the same arguments, so this start fails that call"));
        }

        _hasSuspects = ends.ContainsAnyExcept(0UL);
    }

    private static ReadOnlySpan<byte> NamePrefix => "{\"$type\":\""u8;

    /// <inheritdoc cref="CommandMarker.Hold"/>
    internal void Hold() => _marker.Hold();

    /// <summary>A call that ran out of memory has not ended the process.</summary>
    internal void Release()
    {
        _marker.Page.Call.Running = 0;
        _marker.Release();
    }

    /// <returns>Why the command must not run, or null.</returns>
    internal Exception? Enter(ReadOnlySpan<byte> command)
    {
        ReadOnlySpan<byte> name = command.StartsWith(NamePrefix) ? command[NamePrefix.Length..] : [];
        return Enter(JsonTree.Hash(command), name[..int.Max(name.IndexOf((byte)'"'), 0)]);
    }

    /// <inheritdoc cref="Enter(ReadOnlySpan{byte})"/>
    internal Exception? EnterRise(int version) => Enter(JsonTree.Mix(1, (ulong)version), "OnVersionRaised"u8);

    /// <summary>The call has returned or thrown, so it was not what ended an earlier process.</summary>
    internal void Leave()
    {
        ref CallPage page = ref _marker.Page.Call;
        if (_hasSuspects)
        {
            ((Span<ulong>)page.Ends).Replace(page.Running, 0UL);
        }

        page.Running = 0;
    }

    private InsufficientExecutionStackException? Enter(ulong hash, ReadOnlySpan<byte> name)
    {
        ref CallPage page = ref _marker.Page.Call;
        if (_followsEnd && ((Span<ulong>)page.Ends).Count(hash | 1) >= EndsMax)
        {
            return new(
                "It has ended the leader's process twice, as a stack overflow does, so it was not run. Look for an "
                + "endless recursion. That replica tries it again after its next restart.");
        }

        page.NameLength = (byte)int.Min(name.Length, CallPage.NameBytesMax);
        name[..page.NameLength].CopyTo(page.Name);
        page.Running = hash | 1;
        return null;
    }
}
