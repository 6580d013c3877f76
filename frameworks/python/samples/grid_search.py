"""Finds the best parameters of a classifier for handwritten digits, with scikit-learn and a pool.

The workers fit the models. The agents need this version of Python, with the same scikit-learn.
"""

import argparse
import sys

import joblib
from sklearn.datasets import load_digits
from sklearn.model_selection import GridSearchCV, train_test_split
from sklearn.svm import SVC

import proffer

GRID = {"C": [0.1, 1, 10], "gamma": [0.0001, 0.001, 0.01]}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--workers", type=int, default=8, help="Maximum number of workers. Default: 8")
    arguments = parser.parse_args()
    images, digits = load_digits(return_X_y=True)
    train_images, test_images, train_digits, test_digits = train_test_split(images, digits, random_state=0)
    search = GridSearchCV(SVC(), GRID, cv=3)
    try:
        with (
            proffer.Pool(workers=(0, arguments.workers), cpus=1, mem="512MiB", name="grid-search") as pool,
            joblib.parallel_config(backend=pool.joblib()),
        ):
            search.fit(train_images, train_digits)
    except proffer.ProfferError as error:
        sys.exit(str(error))
    print(f"best parameters: {search.best_params_}")
    print(f"accuracy on unseen images: {search.score(test_images, test_digits):.3f}")


if __name__ == "__main__":
    main()
