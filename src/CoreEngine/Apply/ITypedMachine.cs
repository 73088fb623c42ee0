namespace CoreEngine.Apply;

/// <summary>What applying and snapshots need from a typed state machine.</summary>
internal interface ITypedMachine
{
    /// <summary>Set only while no thread is inside the state machine.</summary>
    ApplyRules Rules { get; set; }

    /// <summary>On the state machine's thread, for one that keeps its state in memory.</summary>
    void Raise(in VersionRise rise);
}
