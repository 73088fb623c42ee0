using System;
using CoreEngine.IO;
using CoreEngine.Loop;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Crdt.Control;

namespace CoreEngine.Documents;

/// <summary>Gives a document's control client access to the clock, the local log and the control group.</summary>
internal sealed class ControlClientPort(EngineLoop loop, GroupRuntime control, DocumentReplication document)
    : IControlPort
{
    private readonly ControlRequest _request = new(loop.Shard, control);

    public long Now => loop.Shard.Now;

    public DocumentState State => document.Machine.State;

    public ControlState Control => ((ControlMachine)control.Machine).State;

    public ulong Appended => document.Log.Frontiers.Appended;

    public ulong Applied => document.Log.Frontiers.Applied;

    public bool MayReply() => loop.Service<DocumentTurns>().Link!.MayReply();

    public bool IsRequesting => _request.IsOpen;

    public long ReplyByNs => _request.DeadlineNs;

    public void Request(byte[] command) => _request.Start(command);

    public bool TryTakeReply(out ControlReply reply, out ulong index) => _request.TryTake(out reply, out index);

    public bool TryPropose(ReadOnlySpan<byte> command) => document.TryPropose(command);

    public void Log(string text) => loop.Shard.Options.Report(LogEvent.DocumentRecovery, text);

    public void Stop(string reason)
    {
        document.IsReadOnly = true;
        loop.Fail(document.Log, new EngineFault(reason, null));
    }
}
