namespace CoreEngine.TestSupport;

/// <summary>Ignores every command and takes no snapshots.</summary>
public class StatelessMachine : IStateMachine
{
    public bool InlineSafe => true;

    public ulong StateDigest => 0;

    public virtual void Apply(in CommittedBatch batch, ref ReplyWriter replies)
    {
    }

    public virtual ISnapshot? Capture() => null;
}
