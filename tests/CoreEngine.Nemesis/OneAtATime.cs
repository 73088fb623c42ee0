using Xunit;

// One cluster at a time: three replicas, their clients and a fault are enough for a small machine.
[assembly: Xunit.v3.Parallelization(Mode = Xunit.Sdk.ParallelMode.None)]
[assembly: Trait("Category", "Slow")]
