using System;
using CoreEngine.IO;
using CoreEngine.Loop;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Control;

namespace CoreEngine.Documents;

/// <summary>Gives a document's control client access to the clock, the local log and the control group.</summary>
internal sealed class KeeperPort(EngineLoop loop, GroupRuntime control, DocumentReplication document) : IKeeperPort
{
    private readonly ControlQuestion _question = new(loop.Shard, control);

    public long Now => loop.Shard.Now;

    public DocumentState State => document.Machine.State;

    public ControlState Control => ((ControlMachine)control.Machine).State;

    public ulong Appended => document.Log.Frontiers.Appended;

    public ulong Applied => document.Log.Frontiers.Applied;

    public bool MayAnswer() => loop.Service<DocumentTurns>().Link!.MayAnswer();

    public bool IsAsking => _question.IsOpen;

    public long AnswerByNs => _question.DeadlineNs;

    public void Ask(byte[] command) => _question.Ask(command);

    public bool TryTakeAnswer(out ControlReply reply, out ulong index) => _question.TryTake(out reply, out index);

    public bool TryPropose(ReadOnlySpan<byte> command) => document.TryPropose(command);

    public void Say(string text) => loop.Shard.Options.Report(LogEvent.DocumentRecovery, text);

    public void Stop(string reason)
    {
        document.IsReadOnly = true;
        loop.Fail(document.Log, new EngineFault(reason, null));
    }
}
