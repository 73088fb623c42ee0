namespace CoreEngine.TestSupport;

public static class FakeTime
{
    private const string Script =
        "rm -f /dev/shm/sem.faketime_sem_$$ /dev/shm/faketime_shm_$$; exec faketime -m \"$@\"";

    /// <summary>The command line of faketime. One that is killed leaves files that are named after its process ID, and
    /// the next with that ID would refuse to start.</summary>
    public static string[] Command(params string[] arguments) => ["sh", "-c", Script, "faketime", .. arguments];
}
