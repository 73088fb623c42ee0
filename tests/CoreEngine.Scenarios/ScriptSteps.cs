namespace CoreEngine.Scenarios;

internal static class ScriptSteps
{
    /// <summary>Commits proposals at a replica, one after another.</summary>
    internal static void CommitMany(this Script script, uint replica, int count)
    {
        for (int i = 0; i < count; i++)
        {
            _ = script.Commit(replica);
        }
    }
}
